package tribunal.kafka.junit;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.BeforeTestExecutionCallback;
import org.junit.jupiter.api.extension.Extension;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;
import org.junit.jupiter.api.extension.TestTemplateInvocationContextProvider;
import org.junit.platform.commons.support.AnnotationSupport;
import tribunal.kafka.KafkaCluster;

/** Creates one invocation of an {@link OutageTest} for each outage. */
final class OutageProvider implements TestTemplateInvocationContextProvider {
    @Override
    public boolean supportsTestTemplate(ExtensionContext context) {
        return AnnotationSupport.isAnnotated(context.getTestMethod(), OutageTest.class);
    }

    @Override
    public Stream<TestTemplateInvocationContext> provideTestTemplateInvocationContexts(ExtensionContext context) {
        OutageTest test = AnnotationSupport.findAnnotation(context.getTestMethod(), OutageTest.class).orElseThrow();
        List<String> names = test.value().length == 0 ? KafkaCluster.STANDARD_OUTAGES : List.of(test.value());
        return names.stream().map(name -> new Invocation(name, test.topic().isEmpty() ? null : test.topic()));
    }

    private record Invocation(String outage, String topic) implements TestTemplateInvocationContext, BeforeTestExecutionCallback {
        @Override
        public String getDisplayName(int invocationIndex) {
            return outage;
        }

        @Override
        public List<Extension> getAdditionalExtensions() {
            return List.of(this);
        }

        @Override
        public void beforeTestExecution(ExtensionContext context) {
            KafkaCluster cluster = TribunalExtension.cluster(context);
            if (TribunalExtension.isShared(context)) {
                // The cluster may still be recovering from the previous outage.
                cluster.waitUntil("cluster is healthy");
            }
            cluster.outage(outage, topic);
        }
    }
}
