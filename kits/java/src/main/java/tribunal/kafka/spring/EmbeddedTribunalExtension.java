package tribunal.kafka.spring;

import java.lang.reflect.Field;
import java.util.Arrays;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.BeforeTestExecutionCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestInstanceFactoryContext;
import org.junit.jupiter.api.extension.TestInstancePreConstructCallback;
import org.junit.platform.commons.support.AnnotationSupport;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.condition.EmbeddedKafkaCondition;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.junit.jupiter.SpringExtension;
import tribunal.kafka.Fixture;
import tribunal.kafka.KafkaCluster;
import tribunal.kafka.junit.TribunalExtension;

/**
 * Runs one cluster for a plain JUnit class that has {@link EmbeddedTribunal}. In a Spring test, the application context owns the
 * cluster instead, and {@link TribunalTestExecutionListener} evaluates the verdict.
 */
final class EmbeddedTribunalExtension implements TestInstancePreConstructCallback, BeforeAllCallback, BeforeEachCallback,
        BeforeTestExecutionCallback, AfterTestExecutionCallback, AfterEachCallback, AfterAllCallback, ParameterResolver {
    private static final ExtensionContext.Namespace NAMESPACE = ExtensionContext.Namespace.create(EmbeddedTribunalExtension.class);

    /** The test whose verdict this extension must evaluate. */
    private record Running(Fixture fixture) {}

    /** With {@code @TestInstance(PER_CLASS)}, JUnit creates the instance before it calls {@link #beforeAll}. */
    @Override
    public void preConstructTestInstance(TestInstanceFactoryContext factory, ExtensionContext context) {
        beforeAll(context);
    }

    @Override
    public void beforeAll(ExtensionContext context) {
        if (!isSpringTest(context)) {
            EmbeddedTribunalBroker broker = broker(context);
            broker.publishAddresses();
            setConditionBroker(broker);
        }
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        TribunalExtension.useCluster(context, () -> broker(context).cluster());
        if (!isSpringTest(context)) {
            begin(context);
        }
    }

    /** A class that replaces the default listeners with {@code @TestExecutionListeners} must still get a verdict. */
    @Override
    public void beforeTestExecution(ExtensionContext context) {
        // A nested class can have a separate configuration without a cluster.
        boolean hasCluster = TestContextAnnotationUtils.hasAnnotation(context.getRequiredTestClass(), EmbeddedTribunal.class);
        if (hasCluster && isSpringTest(context) && !broker(context).fixture().isTestRunning()) {
            begin(context);
        }
    }

    @Override
    public void afterTestExecution(ExtensionContext context) {
        if (isSpringTest(context)) {
            end(context);
        }
    }

    @Override
    public void afterEach(ExtensionContext context) {
        end(context);
    }

    @Override
    public void afterAll(ExtensionContext context) {
        EmbeddedTribunalBroker broker = context.getStore(NAMESPACE).remove(context.getUniqueId(), EmbeddedTribunalBroker.class);
        if (broker != null) {
            try {
                TribunalExtension.beforeTest(broker.fixture(), context);
                TribunalExtension.afterTest(broker.fixture(), context);
            } finally {
                setConditionBroker(null);
                broker.destroy();
            }
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        boolean isOurs = type == EmbeddedKafkaBroker.class || type == EmbeddedTribunalBroker.class || type == KafkaCluster.class;
        return isOurs && !(isSpringTest(context) && new SpringExtension().supportsParameter(parameter, context));
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        EmbeddedTribunalBroker broker = broker(context);
        return parameter.getParameter().getType() == KafkaCluster.class ? broker.cluster() : broker;
    }

    private static void begin(ExtensionContext context) {
        Fixture fixture = broker(context).fixture();
        TribunalExtension.beforeTest(fixture, context);
        context.getStore(NAMESPACE).put(Running.class, new Running(fixture));
    }

    private static void end(ExtensionContext context) {
        Running running = context.getStore(NAMESPACE).remove(Running.class, Running.class);
        if (running != null) {
            TribunalExtension.afterTest(running.fixture(), context);
        }
    }

    private static EmbeddedTribunalBroker broker(ExtensionContext context) {
        if (isSpringTest(context)) {
            return TribunalTestExecutionListener.broker(SpringExtension.getApplicationContext(context));
        }
        ExtensionContext owner = context;
        while (owner.getTestMethod().isPresent() || settings(owner) == null) {
            owner = owner.getParent().orElseThrow();
        }
        synchronized (owner) {
            ExtensionContext.Store store = owner.getStore(NAMESPACE);
            EmbeddedTribunalBroker broker = store.get(owner.getUniqueId(), EmbeddedTribunalBroker.class);
            if (broker == null) {
                broker = Brokers.start(settings(owner), UnaryOperator.identity());
                store.put(owner.getUniqueId(), broker);
            }
            return broker;
        }
    }

    private static EmbeddedTribunal settings(ExtensionContext context) {
        return AnnotatedElementUtils.findMergedAnnotation(context.getRequiredTestClass(), EmbeddedTribunal.class);
    }

    private static boolean isSpringTest(ExtensionContext context) {
        return context.getTestClass().isPresent()
                && (AnnotationSupport.findRepeatableAnnotations(context.getRequiredTestClass(), ExtendWith.class).stream()
                        .flatMap(annotation -> Arrays.stream(annotation.value()))
                        .anyMatch(SpringExtension.class::isAssignableFrom)
                || isSpringTest(context.getParent().orElseThrow()));
    }

    /** Supports tests that call {@link EmbeddedKafkaCondition#getBroker}, for which Spring has no setter. */
    private static void setConditionBroker(EmbeddedKafkaBroker broker) {
        try {
            Field field = EmbeddedKafkaCondition.class.getDeclaredField("BROKERS");
            field.setAccessible(true);
            ThreadLocal.class.getMethod("set", Object.class).invoke(field.get(null), broker);
        } catch (ReflectiveOperationException | RuntimeException e) {
            System.err.println("WARNING: EmbeddedKafkaCondition.getBroker() returns null with this version of spring-kafka-test. "
                    + "Use a parameter of the type EmbeddedKafkaBroker instead.");
        }
    }
}
