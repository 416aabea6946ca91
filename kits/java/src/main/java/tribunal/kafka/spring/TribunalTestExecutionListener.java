package tribunal.kafka.spring;

import org.springframework.context.ApplicationContext;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.support.AbstractTestExecutionListener;
import org.springframework.util.ClassUtils;
import tribunal.kafka.Fixture;

/**
 * Evaluates the verdict after each Spring test. Spring closes a cached context only when the JVM exits, which is too late to fail a
 * test.
 */
final class TribunalTestExecutionListener extends AbstractTestExecutionListener {
    private static final String FIXTURE = TribunalTestExecutionListener.class.getName();

    /** After a test, this listener runs after a test-managed transaction ends (4000) and before a dirty context closes (3000). */
    @Override
    public int getOrder() {
        return 3500;
    }

    @Override
    public void beforeTestMethod(TestContext test) {
        if (isAnnotated(test)) {
            EmbeddedTribunalBroker broker = broker(test.getApplicationContext());
            broker.publishAddresses();
            broker.fixture().beforeTest(test.getTestClass().getSimpleName() + "." + test.getTestMethod().getName());
            test.setAttribute(FIXTURE, broker.fixture());
        }
    }

    @Override
    public void afterTestMethod(TestContext test) {
        if (test.removeAttribute(FIXTURE) instanceof Fixture fixture) {
            Throwable failure = test.getTestException();
            // The name is compared because a project that uses JUnit 4 or TestNG does not have this class.
            if (failure != null && failure.getClass().getName().equals("org.opentest4j.TestAbortedException")) {
                fixture.afterAbortedTest();
            } else {
                fixture.afterTest(failure);
            }
        }
    }

    /** Removes a disturbed cluster from the context cache, so that other classes do not inherit a crashed broker or a pending fault. */
    @Override
    public void afterTestClass(TestContext test) {
        // The enclosing class of a @Nested class can still be using the context.
        boolean isOutermost = !ClassUtils.isInnerClass(test.getTestClass());
        if (isOutermost && isAnnotated(test) && test.hasApplicationContext()
                && broker(test.getApplicationContext()).fixture().isDisturbed()) {
            test.markApplicationContextDirty(DirtiesContext.HierarchyMode.EXHAUSTIVE);
        }
    }

    static EmbeddedTribunalBroker broker(ApplicationContext context) {
        return context.getBean(EmbeddedKafkaBroker.BEAN_NAME, EmbeddedTribunalBroker.class);
    }

    private static boolean isAnnotated(TestContext test) {
        return TestContextAnnotationUtils.hasAnnotation(test.getTestClass(), EmbeddedTribunal.class);
    }
}
