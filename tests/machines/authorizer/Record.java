// Prints decisions.tsv: what Apache Kafka's own authorizer decides for drawn ACLs, clients, operations and names.
//
//     java -cp 'LIBS/*' Record.java > decisions.tsv
//
// LIBS has org.apache.kafka:kafka-metadata:4.3.0 and what it depends on. A row has, parted by tabs: allow.everyone.if.no.acl.found,
// super.users, the ACLs with `;` between them (kind, name, literal or prefixed, principal, host, operation, allow or deny; with Kafka's
// numbers), the client's principal and host, the operation, kind and name that it asks for, the decision, and the decision about any
// resource of that kind (authorizeByResourceType).

import java.net.InetAddress;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.metadata.authorizer.*;
import org.apache.kafka.server.authorizer.*;

public class Record {
    static final Random LUCK = new Random(50);
    static final String[] NAMES = {"orders", "orders", "orders-eu", "order", "or", "o", "pay", "Orders", "*"};
    static final String[] HOSTS = {"10.0.0.7", "10.0.0.8"};
    static final String[] USERS = {"alice", "alice", "alice", "bob", "Alice", "ANONYMOUS"};
    static final ResourceType[] KINDS = {
        ResourceType.TOPIC, ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID, ResourceType.CLUSTER};
    static final AclOperation[] OPERATIONS = {
        AclOperation.READ, AclOperation.WRITE, AclOperation.CREATE, AclOperation.DELETE, AclOperation.ALTER, AclOperation.DESCRIBE,
        AclOperation.DESCRIBE, AclOperation.DESCRIBE, AclOperation.CLUSTER_ACTION, AclOperation.DESCRIBE_CONFIGS,
        AclOperation.DESCRIBE_CONFIGS, AclOperation.ALTER_CONFIGS, AclOperation.IDEMPOTENT_WRITE};

    record Client(KafkaPrincipal principal, InetAddress clientAddress) implements AuthorizableRequestContext {
        public String listenerName() { return "CLIENTS"; }
        public SecurityProtocol securityProtocol() { return SecurityProtocol.SASL_SSL; }
        public int requestType() { return 0; }
        public int requestVersion() { return 0; }
        public String clientId() { return "record"; }
        public int correlationId() { return 0; }
    }

    static <T> T one(T[] of) { return of[LUCK.nextInt(of.length)]; }

    static boolean chance(int percent) { return LUCK.nextInt(100) < percent; }

    // Most ACLs nearly fit the question, since the rules differ only there.
    static StandardAcl near(ResourceType asked, String name, String user, AclOperation operation) {
        ResourceType kind = chance(90) ? asked : one(KINDS);
        boolean isCluster = kind == ResourceType.CLUSTER;
        boolean isPrefixed = !isCluster && chance(35);
        String own = isCluster ? Resource.CLUSTER_NAME : chance(40) && asked != ResourceType.CLUSTER ? name : chance(25) ? "*" : one(NAMES);
        String principal = chance(65) ? "User:" + user : chance(50) ? "User:*" : chance(80) ? "User:" + one(USERS) : "Group:" + user;
        return new StandardAcl(kind, own, isPrefixed ? PatternType.PREFIXED : PatternType.LITERAL, principal,
            chance(70) ? "*" : one(HOSTS), chance(35) ? operation : chance(25) ? AclOperation.ALL : one(OPERATIONS),
            chance(72) ? AclPermissionType.ALLOW : AclPermissionType.DENY);
    }

    public static void main(String[] arguments) throws Exception {
        for (int row = 0; row < 300; row++) {
            ResourceType kind = one(KINDS);
            String name = kind == ResourceType.CLUSTER ? Resource.CLUSTER_NAME : one(NAMES), user = one(USERS), host = one(HOSTS);
            AclOperation operation = one(OPERATIONS);
            boolean everyone = chance(30);
            String supers = chance(85) ? "User:root" : "User:root; User:" + one(USERS);
            try (StandardAuthorizer authorizer = new StandardAuthorizer(); Metrics metrics = new Metrics()) {
                authorizer.configure(Map.of("super.users", supers, "allow.everyone.if.no.acl.found", "" + everyone));
                authorizer.withPluginMetrics(new PluginMetricsImpl(metrics, Map.of()));
                Set<StandardAcl> acls = new LinkedHashSet<>();
                for (int count = LUCK.nextInt(8); count > 0; count--) acls.add(near(kind, name, user, operation));
                StringJoiner written = new StringJoiner(";");
                for (StandardAcl acl : acls) {
                    authorizer.addAcl(Uuid.randomUuid(), acl);
                    written.add(String.join(" ", "" + acl.resourceType().code(), acl.resourceName(), "" + acl.patternType().code(),
                        acl.principal(), acl.host(), "" + acl.operation().code(), "" + acl.permissionType().code()));
                }
                authorizer.completeInitialLoad();
                Client client = new Client(new KafkaPrincipal("User", user), InetAddress.getByName(host));
                Action action = new Action(operation, new ResourcePattern(kind, name, PatternType.LITERAL), 1, false, false);
                System.out.println(String.join("\t", "" + everyone, supers, written.toString(), "User:" + user, host,
                    "" + operation.code(), "" + kind.code(), name, "" + authorizer.authorize(client, List.of(action)).get(0),
                    "" + authorizer.authorizeByResourceType(client, operation, kind)));
            }
        }
    }
}
