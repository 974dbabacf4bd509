package shim;

import java.lang.reflect.Method;
import javassist.util.proxy.Proxy;
import javassist.util.proxy.ProxyFactory;
import org.objenesis.ObjenesisHelper;

/** Answers the calls that a test makes on one of Kafka's internal objects, from Seedlog's files and ports. */
interface View {
  ClassValue<Class<?>> PROXY_CLASSES = new ClassValue<>() {
    @Override
    protected Class<?> computeValue(Class<?> type) {
      var factory = new ProxyFactory();
      if (type.isInterface()) {
        factory.setInterfaces(new Class<?>[] {type});
      } else {
        factory.setSuperclass(type);
      }
      factory.setFilter(method -> method.getDeclaringClass() != Object.class && !method.getName().contains("$"));
      return factory.createClass();
    }
  };

  Object answer(Method method, Object[] args) throws Exception;

  /** Returns an object of the type, without running a constructor, whose methods call the view. */
  static <T> T proxy(Class<T> type, View view) {
    var proxy = (Proxy) ObjenesisHelper.newInstance(PROXY_CLASSES.get(type));
    proxy.setHandler((self, method, original, args) -> method.getName().equals("toString") ? type.getName() : view.answer(method, args));
    return type.cast(proxy);
  }

  /** Returns what to throw for a call that has no answer. It is an Error, because the tests retry after exceptions. */
  static Error unknown(Method method) {
    return new Error(Problems.obstacle("internals: " + method.getDeclaringClass().getSimpleName() + "." + method.getName()));
  }
}
