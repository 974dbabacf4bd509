package seedlog.junit;

import java.io.File;
import java.math.BigDecimal;
import java.net.URI;
import java.net.URL;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;

/** Writes requests and reads the binary's replies. A JSON library could clash with the application's own. */
final class Json {
  // For these types, toString() returns the value itself. For an array, an Optional or a Duration, it returns other data.
  private static final List<Class<?>> SCALARS = List.of(
      CharSequence.class, Character.class, Number.class, Boolean.class, Enum.class, Path.class, File.class, URI.class, URL.class, UUID.class);

  private final String text;
  private int position;

  private Json(String text) {
    this.text = text;
  }

  /** Returns a copy of an object with one more field. */
  static Map<String, ?> with(Map<String, ?> object, String name, Object value) {
    Map<String, Object> copy = new LinkedHashMap<>(object);
    copy.put(name, value);
    return copy;
  }

  static int integer(Map<?, ?> object, String name) {
    return ((Number) object.get(name)).intValue();
  }

  static long longInteger(Map<?, ?> object, String name) {
    return ((Number) object.get(name)).longValue();
  }

  /** Returns the bytes of a field in base64, or null. */
  static byte[] bytes(Map<?, ?> object, String name) {
    return object.get(name) instanceof String text ? Base64.getDecoder().decode(text) : null;
  }

  /** Converts each object in the list of a field. */
  static <T> List<T> objects(Map<?, ?> object, String name, Function<Map<?, ?>, T> convert) {
    return ((List<?>) object.get(name)).stream().map(item -> convert.apply((Map<?, ?>) item)).toList();
  }

  /** Returns the text of a single value. The name is for the error. */
  static String text(String name, Object value) {
    if (SCALARS.stream().noneMatch(type -> type.isInstance(value))) {
      String found = value == null ? "null" : value.getClass().getTypeName();
      throw new IllegalArgumentException(name + " must be a string, a number or a boolean, not " + found);
    }
    return value.toString();
  }

  static String write(Object value) {
    if (value == null || value instanceof Number || value instanceof Boolean) {
      return String.valueOf(value);
    }
    if (value instanceof Map<?, ?> map) {
      return map.entrySet().stream().map(e -> write(e.getKey()) + ":" + write(e.getValue())).collect(Collectors.joining(",", "{", "}"));
    }
    if (value instanceof Collection<?> list) {
      return list.stream().map(Json::write).collect(Collectors.joining(",", "[", "]"));
    }
    StringBuilder quoted = new StringBuilder("\"");
    for (char c : text("a value", value).toCharArray()) {
      quoted.append(c < ' ' || c == '"' || c == '\\' ? String.format("\\u%04x", (int) c) : String.valueOf(c));
    }
    return quoted.append('"').toString();
  }

  static Map<?, ?> read(String text) {
    try {
      return (Map<?, ?>) new Json(text).value();
    } catch (IndexOutOfBoundsException | IllegalArgumentException | ClassCastException e) {
      throw new SeedlogException("the seedlog process printed a line that is no JSON object: " + text, e);
    }
  }

  private Object value() {
    if (skip("{")) {
      Map<Object, Object> object = new LinkedHashMap<>();
      while (!skip("}")) {
        Object name = value();
        skip(":");
        object.put(name, value());
        skip(",");
      }
      return object;
    }
    if (skip("[")) {
      List<Object> list = new ArrayList<>();
      while (!skip("]")) {
        list.add(value());
        skip(",");
      }
      return list;
    }
    return skip("\"") ? string() : literal();
  }

  private String string() {
    StringBuilder result = new StringBuilder();
    for (char c = text.charAt(position++); c != '"'; c = text.charAt(position++)) {
      result.append(c == '\\' ? escaped() : c);
    }
    return result.toString();
  }

  private char escaped() {
    char c = text.charAt(position++);
    if (c != 'u') {
      return "\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(c));
    }
    position += 4;
    return (char) Integer.parseInt(text, position - 4, position, 16);
  }

  private Object literal() {
    int start = position;
    while (",]} ".indexOf(text.charAt(position)) < 0) {
      position++;
    }
    String word = text.substring(start, position);
    return switch (word) {
      case "null" -> null;
      case "true", "false" -> Boolean.valueOf(word);
      default -> new BigDecimal(word);
    };
  }

  private boolean skip(String token) {
    while (text.startsWith(" ", position)) {
      position++;
    }
    boolean found = text.startsWith(token, position);
    position += found ? token.length() : 0;
    return found;
  }
}
