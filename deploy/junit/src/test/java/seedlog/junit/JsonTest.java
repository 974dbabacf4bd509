package seedlog.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.math.BigDecimal;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class JsonTest {
  @Test
  void readsEveryKindOfValue() {
    List<?> values = Arrays.asList(new BigDecimal("-1.5"), true, null, Map.of(), List.of(), " <\"\\\n");
    assertEquals(Map.of("a", values), Json.read("{\"a\": [-1.5,true,null,{},[],\" \\u003c\\\"\\\\\\n\"]}"));
    assertThrows(SeedlogException.class, () -> Json.read("{\"a\":[1,"));
  }

  @Test
  void writesAnyTextOnOneLine() {
    Map<String, ?> object = Map.of("file", List.of("C:\\new \"folder\"\r\n"));
    assertEquals(1, Json.write(object).lines().count());
    assertEquals(object, Json.read(Json.write(object)));
  }
}
