package tribunal.differential;

import java.security.Provider;
import java.security.SecureRandomSpi;
import java.security.Security;
import java.util.SplittableRandom;

/** The source of {@code UUID.randomUUID()}. Member IDs determine Kafka's hash order, so they must repeat. */
public final class SeededIds extends SecureRandomSpi {
    private static final long serialVersionUID = 1;
    private static SplittableRandom random = new SplittableRandom(0);

    /** Replaces the default generator. This must happen before the first UUID is created. */
    static void install() {
        Provider provider = new Provider("SeededIds", "1", "Repeatable IDs for tests") {};
        provider.put("SecureRandom.SeededIds", SeededIds.class.getName());
        Security.insertProviderAt(provider, 1);
    }

    static void reseed(long seed) {
        random = new SplittableRandom(seed);
    }

    @Override
    protected void engineNextBytes(byte[] bytes) {
        random.nextBytes(bytes);
    }

    @Override
    protected void engineSetSeed(byte[] seed) {}

    @Override
    protected byte[] engineGenerateSeed(int length) {
        return new byte[length];
    }
}
