package tribunal.differential;

import java.lang.reflect.Proxy;

/** Stands in for a component that only receives notifications, such as metrics. */
public final class Unused {
    private Unused() {}

    public static <T> T create(Class<T> type) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> null));
    }
}
