// Refuses the arguments that spreading, a template or JSON would turn into other data. The binary checks all others.

/**
 * Returns a name such as Object, Map or String. Unlike instanceof, it also works across Jest's realms.
 * @param {unknown} value
 */
function typeOf(value) {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** @type {(name: string, expected: string, value: unknown) => TypeError} */
function wrongType(name, expected, value) {
  const found = typeof value === "number" ? value : `of the type ${typeOf(value)}`;
  return new TypeError(`${name} must be ${expected}, not ${found}`);
}

/**
 * Refuses a number, a list, a Map or the like in place of options, as in `start(3)`.
 * @type {<T extends object>(options?: T) => Partial<T>}
 */
function named(options) {
  if (typeOf(options ?? {}) !== "Object") throw wrongType("the argument", "an object with options", options);
  return options ?? {};
}

/** @type {<T>(name: string, object: Record<string, T>) => [string, T][]} */
function entriesOf(name, object) {
  if (typeOf(object) !== "Object") throw wrongType(name, "a plain object", object);
  return Object.entries(object);
}

/** @type {(name: string, value: unknown) => string} */
function text(name, value) {
  if (typeof value !== "string") throw wrongType(name, "a string", value);
  return value;
}

/** @type {(name: string, value: unknown) => string} */
function scalar(name, value) {
  if (["string", "boolean", "bigint"].includes(typeof value) || Number.isFinite(value)) return String(value);
  throw wrongType(name, "a string, a number or a boolean", value);
}

/**
 * Refuses a missing number, which the protocol takes for a default, such as all nodes or partition 0.
 * @type {(name: string, value: number) => number}
 */
function integer(name, value) {
  if (!Number.isInteger(value)) throw wrongType(name, "a whole number", value);
  return value;
}

/**
 * Refuses what JSON cannot hold. For example, NaN would become null, which selects the default.
 * @type {(name: string, value: any) => void}
 */
function checkJson(name, value) {
  if (Array.isArray(value)) {
    for (const item of value) checkJson(name, item);
  } else if (typeOf(value) === "Object") {
    for (const [key, item] of Object.entries(value)) checkJson(key, item);
  } else if (!["Undefined", "Null", "String", "Boolean"].includes(typeOf(value)) && !Number.isFinite(value)) {
    throw wrongType(name, "a value that JSON can hold", value);
  }
}

module.exports = { checkJson, entriesOf, integer, named, scalar, text, typeOf, wrongType };
