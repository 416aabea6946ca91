/** The JUnit Jupiter integration. Start with {@link tribunal.kafka.junit.WithTribunal}. */
package tribunal.kafka.junit;
