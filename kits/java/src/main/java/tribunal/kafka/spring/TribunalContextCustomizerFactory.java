package tribunal.kafka.spring;

import java.util.List;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.MutablePropertySources;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContextAnnotationUtils;

/** Adds a cluster to the application context of a test class that has {@link EmbeddedTribunal}. */
final class TribunalContextCustomizerFactory implements ContextCustomizerFactory {
    @Override
    public ContextCustomizer createContextCustomizer(Class<?> testClass, List<ContextConfigurationAttributes> attributes) {
        EmbeddedTribunal settings = TestContextAnnotationUtils.findMergedAnnotation(testClass, EmbeddedTribunal.class);
        return settings == null ? null : new Customizer(settings);
    }

    /** Spring's context cache compares customizers, so classes with equal annotations can share a context and its cluster. */
    private record Customizer(EmbeddedTribunal settings) implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            EmbeddedTribunalBroker broker = Brokers.start(settings, context.getEnvironment()::resolvePlaceholders);
            DefaultSingletonBeanRegistry beans = (DefaultSingletonBeanRegistry) context.getBeanFactory();
            beans.registerSingleton(EmbeddedKafkaBroker.BEAN_NAME, broker);
            beans.registerSingleton("tribunalCluster", broker.cluster());
            // Beans are destroyed in reverse order, so the cluster outlives its clients. It also stops if the context fails to start.
            beans.registerDisposableBean(EmbeddedKafkaBroker.BEAN_NAME, broker);

            // The system properties name only the newest cluster, so each cached context needs its own copy of the addresses.
            MapPropertySource addresses = new MapPropertySource("tribunal", broker.addresses());
            MutablePropertySources sources = context.getEnvironment().getPropertySources();
            if (sources.contains(StandardEnvironment.SYSTEM_PROPERTIES_PROPERTY_SOURCE_NAME)) {
                sources.addBefore(StandardEnvironment.SYSTEM_PROPERTIES_PROPERTY_SOURCE_NAME, addresses);
            } else {
                sources.addLast(addresses);
            }
        }
    }
}
