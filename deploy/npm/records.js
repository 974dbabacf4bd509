// Converts the records that a test writes and reads to and from their form in the fixture protocol.
/** @import * as api from "./index.d.ts" */
const { entriesOf, typeOf, wrongType } = require("./arguments.js");

// A request has at most 1 MiB. This leaves room for its other fields.
const BATCH_MAX_BYTES = 1_000_000;

/** @param {api.Data} data */
function encode(data) {
  if (data === null) return null;
  if (typeof data === "string") return Buffer.from(data).toString("base64");
  // Under Jest, a Buffer is no instance of the test's Uint8Array.
  if (typeOf(data) !== "Uint8Array") throw wrongType("a key, a value or a header", "a string, a Buffer or null", data);
  return Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString("base64");
}

/** @param {string | null} text */
function decode(text) {
  return text === null ? null : Buffer.from(text, "base64");
}

/** @param {api.Message | api.Data} message */
function fieldsOf(message) {
  if (message === undefined) throw new TypeError("a message is undefined");
  if (typeOf(message) !== "Object") return { value: encode(/** @type {api.Data} */ (message)) };

  const {
    key,
    value,
    headers = {},
    timestampMs,
    keySchema,
    valueSchema,
    ...others
  } = /** @type {api.Message} */ (message);
  // A message with other fields may leave out its value. An undefined one is usually a misspelled property.
  const omitted = Object.keys(Object(message)).length > 0 && !("value" in Object(message));
  if (value === undefined && !omitted) throw new TypeError("a message needs a value, which is null for a tombstone");
  return {
    ...others, // the binary refuses the fields that it does not know
    key: encode(key ?? null),
    value: encode(value ?? null),
    headers: entriesOf("headers", headers).flatMap(([name, values]) =>
      [values].flat().map((one) => ({ name, value: encode(one) })),
    ),
    timestamp_ms: timestampMs,
    key_schema: keySchema,
    value_schema: valueSchema,
  };
}

/**
 * Splits the messages into lists that each fit into a request.
 * @param {(api.Message | api.Data)[]} messages
 */
function batchesOf(messages) {
  /** @type {object[][]} */
  const batches = [[]];
  let size = 0;
  for (const fields of messages.map(fieldsOf)) {
    const added = Buffer.byteLength(JSON.stringify(fields)) + ",".length;
    if (size > 0 && size + added > BATCH_MAX_BYTES) {
      batches.push([]);
      size = 0;
    }
    batches[batches.length - 1].push(fields);
    size += added;
  }
  return batches;
}

/** @type {(fields: any) => api.StoredRecord} */
function recordOf({ partition, offset, timestamp_ms, key, value, headers }) {
  const byName = new Map();
  for (const { name, value } of headers) {
    byName.set(name, byName.has(name) ? [byName.get(name), decode(value)].flat() : decode(value));
  }
  return {
    partition,
    offset,
    timestampMs: timestamp_ms,
    key: decode(key),
    value: decode(value),
    headers: Object.fromEntries(byName),
  };
}

module.exports = { batchesOf, recordOf };
