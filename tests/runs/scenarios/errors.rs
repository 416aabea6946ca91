//! Tests the exact location, message and hint that the scenario parser reports for invalid files.
//!
//! Each test case makes one change to the scenario file `data/scenarios/annotated.toml`.

use tribunal::scenario::Scenario;

/// Each case holds the text to replace, its replacement, and the expected message.
#[rustfmt::skip]
const CASES: &[(&str, &str, &str)] = &[
    ("seed  = 0x2A17", "seed  = ", "s.toml:4:9: invalid TOML: string values must be quoted, expected literal string"),
    ("seed  = 0x2A17", "seed  = \"0x2A17\"", "s.toml:4:9: `seed` must be an integer from 0 to 2^64 - 1, such as 0x2A17, not the string \"0x2A17\""),
    ("seed  = 0x2A17", "seed  = -1", "s.toml:4:9: `seed` must be an integer from 0 to 2^64 - 1, such as 0x2A17, not the number -1"),
    ("profile  = \"fast\"", "profil  = \"fast\"", "s.toml:6:1: unknown key `profil` in the scenario (did you mean `profile`?)"),
    ("profile  = \"fast\"", "quorum = 3", "s.toml:6:1: unknown key `quorum` in the scenario (the valid keys are `admin`, `allow`, `audit`, `certificates`, `chaos`, `choices`, `clocks`, `cluster`, `consumers`, `disk`, `duration`, `edition`, `expect`, `faults`, `fixed-by`, `guide`, `heal-time`, `invalid-settings`, `kind`, `lesson`, `line`, `name`, `network`, `producers`, `profile`, `randomness`, `regions`, `require`, `revision`, `rules`, `seed`, `servers`, `services`, `skip-idle`, `sources`, `story`, `topics`, `users`, `variants`, `vary`)"),
    ("profile  = \"fast\"", "profile  = \"fats\"", "s.toml:6:12: `profile` cannot be \"fats\" (did you mean \"fast\"?)"),
    ("kind  = \"story\"", "kind  = \"novel\"", "s.toml:2:9: `kind` cannot be \"novel\" (expected one of \"story\", \"rule\", \"config\", \"boundary\", \"false-alarm\", \"measure\", \"chaos\")"),
    ("name  = \"lost-ack\"", "name  = \"Lost Ack\"", "s.toml:1:9: `Lost Ack` is not a valid scenario name (use only lowercase letters, digits and `-`, as in lost-ack)"),
    ("name  = \"lost-ack\"\n", "", "s.toml:1:1: the scenario is missing the required key `name` (The scenario's name, as passed to `tribunal run`. The value must be a string.)"),
    ("duration = \"4s\"", "duration = 4", "s.toml:5:12: `duration` must be a time such as \"400ms\" or \"1.284s\", not the number 4"),
    ("duration = \"4s\"", "duration = \"4\"", "s.toml:5:12: `4` has no valid time unit: expected one of us, ms, s, min, m, h, d"),
    ("duration = \"4s\"", "duration = \"0s\"", "s.toml:5:12: `duration` must be greater than zero"),
    ("duration = \"4s\"", "duration = \"31d\"", "s.toml:5:12: `duration` must be at most 30d"),
    ("duration = \"4s\"", "duration = \"1.2s\"", "s.toml:34:14: `heal-after` ends the fault at 1.58s, but the run ends at 1.2s (increase `duration`, or choose an earlier time)"),
    ("brokers = 3", "brokers = 0", "s.toml:9:11: `brokers` must be an integer from 1 to 63, not the number 0"),
    ("brokers = 3", "brokers = 64", "s.toml:9:11: `brokers` must be an integer from 1 to 63, not the number 64"),
    ("brokers = 3", "brokers = 2", "s.toml:16:22: a replication factor of 3 requires 3 brokers, but there are only 2 brokers (a broker can host at most one replica of each partition)"),
    ("controllers = 1", "controllers = 8", "s.toml:10:15: `controllers` must be an integer from 1 to 7, not the number 8"),
    ("controllers = 1", "controllers = 5\ncombined = true", "s.toml:10:15: 5 combined controllers require 5 brokers, but the cluster has only 3 (with `combined = true`, the first brokers act as the voters)"),
    ("controllers = 1", "racks = [\"A\", \"B\", \"C\", \"D\"]", "s.toml:10:9: `racks` has 4 racks, but the cluster has 3 brokers (list at most one rack for each broker)"),
    ("controllers = 1", "racks = [\"A\", \"B\", \"C d\"]", "s.toml:10:20: `C d` is not a valid rack name (use only letters, digits, `_`, `-` and `.`)"),
    ("controllers = 1", "controllers = 1\ncontroller-racks = [\"A\", \"B\"]", "s.toml:11:20: `controller-racks` has 2 racks, but the cluster has 1 controller (list at most one rack for each controller)"),
    ("controllers = 1", "kafka = \"3.61\"", "s.toml:10:9: `kafka` cannot be \"3.61\" (did you mean \"3.6\"?)"),
    ("controllers = 1", "kafka = 3.6", "s.toml:10:9: `kafka` must be a Kafka release such as \"3.9\", not the number 3.6"),
    ("{ \"unclean.leader.election.enable\" = false }", "{ \"unclean.leader.election.enabel\" = false }", "s.toml:11:12: Kafka has no broker configuration key `unclean.leader.election.enabel` (did you mean `unclean.leader.election.enable`?)"),
    ("{ \"unclean.leader.election.enable\" = false }", "{ \"segment.bytes\" = 4096 }", "s.toml:11:12: Kafka has no broker configuration key `segment.bytes` (the broker-level name of this key is `log.segment.bytes`)"),
    ("{ \"unclean.leader.election.enable\" = false }", "{ \"log.segment.ms\" = 4096 }", "s.toml:11:12: Kafka has no broker configuration key `log.segment.ms` (the broker-level name of this key is `log.roll.ms`)"),
    ("{ \"unclean.leader.election.enable\" = false }", "{ \"log.segment.bytes\" = 0 }", "s.toml:11:34: `log.segment.bytes` cannot be `0`: the value must be at least 1024"),
    ("{ \"unclean.leader.election.enable\" = false }", "{ \"unclean.leader.election.enable\" = \"no\" }", "s.toml:11:47: `unclean.leader.election.enable` cannot be `no`: expected `true` or `false`"),
    ("{ \"unclean.leader.election.enable\" = false }", "{ \"replica.fetch.wait.max.ms\" = 4000 }", "s.toml:11:42: `replica.fetch.wait.max.ms` cannot be `4000`: the value must be at most replica.socket.timeout.ms, which is 3000"),
    ("{ \"unclean.leader.election.enable\" = false }", "{ \"broker.session.timeout.ms\" = [1] }", "s.toml:11:42: `broker.session.timeout.ms` must be a string, a number or a boolean, not a list"),
    ("name = \"orders\"", "name = \"or/ders\"", "s.toml:14:8: `or/ders` is not a valid topic name (a topic name consists of 1 to 249 characters from a-z, A-Z, 0-9, `.`, `_` and `-`)"),
    ("replication-factor = 3", "replication-factor = 4", "s.toml:16:22: a replication factor of 4 requires 4 brokers, but there are only 3 brokers (a broker can host at most one replica of each partition)"),
    ("replication-factor = 3", "assignment = [[1, 4]]", "s.toml:16:19: broker 4 does not exist: there are only 3 brokers"),
    ("replication-factor = 3", "assignment = [[1, 1]]", "s.toml:16:19: broker 1 is listed twice for one partition"),
    ("partitions = 1\nreplication-factor = 3", "partitions = 2\nassignment = [[1, 2]]", "s.toml:15:14: `partitions` is 2, but `assignment` implies 1"),
    ("replication-factor = 3", "assignment = [[1, 2], [3]]", "s.toml:16:23: all partitions of a topic must have the same number of replicas"),
    ("[[producers]]", "[[topics]]\nname = \"orders\"\n[[producers]]", "s.toml:20:8: duplicate topic name `orders`"),
    ("{ \"min.insync.replicas\" = 1 }", "{ \"min.insync.replicas\" = 0 }", "s.toml:17:36: `min.insync.replicas` cannot be `0`: the value must be at least 1"),
    ("{ \"min.insync.replicas\" = 1 }", "{ acks = \"all\" }", "s.toml:17:12: Kafka has no topic configuration key `acks` (this key belongs in the producer configuration)"),
    ("{ \"min.insync.replicas\" = 1 }", "{ \"message.max.bytes\" = 5 }", "s.toml:17:12: Kafka has no topic configuration key `message.max.bytes` (the topic-level name of this key is `max.message.bytes`)"),
    ("id = \"p1\"", "id = \"b1\"", "s.toml:20:6: `b1` is reserved for a server (brokers are named b1, b2 and so on, and controllers are named k1, k2 and so on)"),
    ("id = \"p1\"", "id = \"k7\"", "s.toml:20:6: `k7` is reserved for a server (brokers are named b1, b2 and so on, and controllers are named k1, k2 and so on)"),
    ("id = \"p1\"", "id = \"admin\"", "s.toml:20:6: `admin` is a reserved name"),
    ("id = \"p1\"", "id = \"c1\"", "s.toml:27:6: duplicate client name `c1`"),
    ("id = \"p1\"", "id = \"p 1\"", "s.toml:20:6: `p 1` is not a valid client ID (an ID starts with a letter, followed by letters, digits, `_` or `-`)"),
    ("topic = \"orders\"   ", "topic = \"order\"   ", "s.toml:21:9: unknown topic `order` (did you mean `orders`?)"),
    ("topic = \"orders\"   ", "topic = \"orders-1\"   ", "s.toml:21:9: unknown partition `orders-1` (the last partition of `orders` is `orders-0`)"),
    ("config = { acks = \"1\" }", "config = { acks = \"2\" }", "s.toml:22:19: `acks` cannot be `2`: expected `0`, `1` or `all`"),
    ("config = { acks = \"1\" }", "config = { ack = \"1\" }", "s.toml:22:12: Kafka has no producer configuration key `ack` (did you mean `acks`?)"),
    ("config = { acks = \"1\" }", "config = { acks = \"1\", \"enable.idempotence\" = true }", "s.toml:22:19: `acks` cannot be `1`: an idempotent producer requires `all` (or set `enable.idempotence` to false)"),
    ("config = { acks = \"1\" }", "config = { acks = \"1\", \"transactional.id\" = \"t\" }", "s.toml:22:19: `acks` cannot be `1`: a transactional producer requires `all`"),
    ("config = { acks = \"1\" }", "config = { \"delivery.timeout.ms\" = 100 }", "s.toml:22:36: `delivery.timeout.ms` cannot be `100`: the value must be at least linger.ms + request.timeout.ms, which is 3005"),
    ("config = { acks = \"1\" }", "config = { \"max.in.flight.requests.per.connection\" = 0 }", "s.toml:22:54: `max.in.flight.requests.per.connection` cannot be `0`: the value must be at least 1"),
    ("{ at = \"1.000s\", key = \"a\", value = \"1\" }", "{ at = \"5s\", key = \"a\", value = \"1\" }", "s.toml:23:17: `at` is 5s, but the run ends at 4s (increase `duration`, or choose an earlier time)"),
    ("{ at = \"1.000s\", key = \"a\", value = \"1\" }", "{ at = \"1s\", kye = \"a\", value = \"1\" }", "s.toml:23:23: unknown key `kye` in an entry of `send` (did you mean `key`?)"),
    ("{ at = \"1.000s\", key = \"a\", value = \"1\" }", "{ key = \"a\", value = \"1\" }", "s.toml:23:10: an entry of `send` is missing the required key `at` (The time at which the record is sent. The value must be a time such as \"400ms\" or \"1.284s\".)"),
    ("{ at = \"1.000s\", key = \"a\", value = \"1\" }", "{ at = \"1s\", partition = 1 }", "s.toml:23:35: unknown partition `orders-1` (the last partition of `orders` is `orders-0`)"),
    ("config = { acks = \"1\" }", "load = { from = \"2s\", until = \"1s\", rate = 5 }", "s.toml:22:8: a load's `until` must be later than its `from`"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders\"] ", "s.toml:28:11: `orders` is a topic, not a partition (add a partition number, as in `orders-0`)"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders-0\", \"orders-0\"] ", "s.toml:28:23: `orders-0` is assigned twice"),
    ("from = \"beginning\"", "from = \"begining\"", "s.toml:29:8: `from` cannot be \"begining\" (did you mean \"beginning\"?)"),
    ("from = \"beginning\"", "from = 5", "s.toml:29:8: `from` must be one of \"beginning\", \"end\", or a table, not the number 5"),
    ("from = \"beginning\"", "from = { offset = 5, timestamp = 7 }", "s.toml:29:8: `from` requires exactly one of `offset` and `timestamp`"),
    ("from = \"beginning\"", "from = { ofset = 5 }", "s.toml:29:10: unknown key `ofset` in `from` (did you mean `offset`?)"),
    ("heal-after = \"400ms\"", "", "s.toml:31:1: this `cut` fault never ends (add `heal-after = \"400ms\"` or `heal = \"never\"`)"),
    ("heal-after = \"400ms\"", "heal = \"newer\"", "s.toml:34:8: `heal` cannot be \"newer\" (did you mean \"never\"?)"),
    ("heal-after = \"400ms\"", "restart-after = \"400ms\"", "s.toml:34:17: `restart-after` cannot be used with `cut` (to end a `cut` fault, use `heal-after`)"),
    ("heal-after = \"400ms\"", "heal-after = \"400ms\"\nheal = \"never\"", "s.toml:35:8: `heal = \"never\"` and `heal-after` are mutually exclusive"),
    ("heal-after = \"400ms\"", "heal-after = \"3s\"", "s.toml:34:14: `heal-after` ends the fault at 4.18s, but the run ends at 4s (increase `duration`, or choose an earlier time)"),
    ("restart-after = \"1200ms\"", "restart-after = \"1200\"", "s.toml:39:17: `1200` has no valid time unit: expected one of us, ms, s, min, m, h, d"),
    ("restart-after = \"1200ms\"", "restart-after = \"3s\"", "s.toml:39:17: `restart-after` ends the fault at 4.284s, but the run ends at 4s (increase `duration`, or choose an earlier time)"),
    ("at = \"1.180s\"", "at = \"4s\"", "s.toml:32:6: `at` is 4s, but the run ends at 4s (increase `duration`, or choose an earlier time)"),
    ("at = \"1.180s\"", "", "s.toml:31:1: a fault requires `at` or `after` (add a key such as at = \"1.2s\" or after = \"p1 ack 2\")"),
    ("at = \"1.180s\"", "at = \"1s\"\nafter = \"p1 ack 1\"", "s.toml:33:9: `at` and `after` are mutually exclusive"),
    ("at = \"1.180s\"", "after = \"p1 acks 1\"", "s.toml:32:9: unknown condition `p1 acks 1` (use one of these forms: \"p1 ack 2\", \"c1 poll 3\", \"c1 processed 10\", \"c1 commit 2\", \"c1 assigned orders-0\", \"c1 revoked orders-0\", \"g1 stable\", \"g1 generation 3\", \"b2 leads orders-0\", \"isr of orders-0 is 1,2\", \"k2 leads the quorum\", \"b1 fenced\", \"b1 unfenced\", \"100 records in orders\" or \"group packers is Stable\")"),
    ("at = \"1.180s\"", "after = \"b7 leads orders-0\"", "s.toml:32:9: unknown process `b7` (the processes are b1 to b3, k1, p1, c1, admin)"),
    ("at = \"1.180s\"", "after = \"p1 leads orders-0\"", "s.toml:32:9: `p1` is not a broker"),
    ("at = \"1.180s\"", "after = \"b1 leads the quorum\"", "s.toml:32:9: `b1` is not a controller"),
    ("at = \"1.180s\"", "after = \"isr of orders-0 is 1,4\"", "s.toml:32:9: broker 4 does not exist (the processes are b1 to b3, k1, p1, c1, admin)"),
    ("at = \"1.180s\"", "after = \"isr of orders-0 is 1 4\"", "s.toml:32:9: broker 4 does not exist (the processes are b1 to b3, k1, p1, c1, admin)"),
    ("at = \"1.180s\"", "after = \"isr of orders-0 is all\"", "s.toml:32:9: `all` is not a broker ID (use a condition such as \"isr of orders-0 is 1,2\")"),
    ("at = \"1.180s\"", "after = \"k1 fenced\"", "s.toml:32:9: `k1` is not a broker"),
    ("at = \"1.180s\"", "at = \"1s\"\ndelay-after = \"5ms\"", "s.toml:33:15: `delay-after` requires `after`"),
    ("at = \"1.180s\"", "after = \"p2 ack 1\"", "s.toml:32:9: unknown process `p2` (did you mean `p1`?)"),
    ("at = \"1.180s\"", "after = \"c1 ack 1\"", "s.toml:32:9: `c1` is not a producer"),
    ("at = \"1.180s\"", "after = \"0 records in orders\"", "s.toml:32:9: invalid record count `0`: expected a positive integer"),
    ("at = \"1.180s\"", "after = \"group g1 is ready\"", "s.toml:32:9: unknown group state `ready` (expected one of Empty, PreparingRebalance, CompletingRebalance, Assigning, Reconciling, Stable, Dead)"),
    ("at = \"1.180s\"", "after = \"p1 ack 0\"", "s.toml:32:9: invalid count `0`: acknowledgments are counted from 1"),
    ("crash = \"leader(orders-0)\"", "crash = \"b4\"", "s.toml:38:9: unknown process `b4` (the processes are b1 to b3, k1, p1, c1, admin)"),
    ("crash = \"leader(orders-0)\"", "crash = \"leader\"", "s.toml:38:9: the role `leader` requires a partition (use a target such as `leader(orders-0)`)"),
    ("crash = \"leader(orders-0)\"", "crash = \"leader(orders)\"", "s.toml:38:9: `orders` is a topic, not a partition (add a partition number, as in `orders-0`)"),
    ("crash = \"leader(orders-0)\"", "crash = \"leader(orders-7)\"", "s.toml:38:9: unknown partition `orders-7` (the last partition of `orders` is `orders-0`)"),
    ("crash = \"leader(orders-0)\"", "crash = \"leader(orders-0\"", "s.toml:38:9: `leader(orders-0` has no closing parenthesis (use a target such as `leader(orders-0)`)"),
    ("crash = \"leader(orders-0)\"", "crash = \"laeder(orders-0)\"", "s.toml:38:9: unknown role `laeder` (did you mean `leader(orders-0)`?)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "clock-jump = { process = \"followers(orders-0)\", by = \"2h\" }", "s.toml:38:26: `process` must be a single process, but `followers(orders-0)` may select several (use a process name or a role that selects one process, such as `follower(…)`)"),
    ("crash = \"leader(orders-0)\"", "crash = [\"b1\", \"b1\"]", "s.toml:38:16: `b1` is listed twice"),
    ("crash = \"leader(orders-0)\"", "crash = \"rack(A)\"", "s.toml:38:9: unknown rack `A` (define the brokers' racks in [cluster], as in racks = [\"A\", \"B\", \"C\"])"),
    ("crash = \"leader(orders-0)\"", "crush = \"b1\"", "s.toml:38:1: unknown key `crush` in [[faults]] (did you mean `crash`?)"),
    ("crash = \"leader(orders-0)\"", "shutdown = \"p1\"", "s.toml:38:12: `p1` is a producer and has no controlled shutdown (use `crash`, which works for any process)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "rolling-restart = false", "s.toml:38:19: `rolling-restart = false` has no effect"),
    ("crash = \"leader(orders-0)\"", "rolling-restart = true", "s.toml:39:17: `restart-after` cannot be used with `rolling-restart` (a rolling restart ends when every server has restarted)"),
    ("crash = \"leader(orders-0)\"", "crash = \"b1\"\npause-between = \"1s\"", "s.toml:39:17: `pause-between` applies only to `rolling-restart` and `rolling-upgrade`, not to `crash`"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "disk = { of = \"b1\", fault = \"sync-fail\", times = 1 }", "s.toml:38:29: `fault` cannot be \"sync-fail\" (did you mean \"sync-fails\"?)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "disk = { of = \"b1\", fault = \"sync-fails\" }", "s.toml:36:1: this `disk` fault never ends (add `heal-after = \"400ms\"` or `heal = \"never\"`)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "disk = { of = \"p1\", fault = \"sync-fails\", times = 1 }", "s.toml:38:15: `p1` is a client and has no disk (use `crash`, which works for any process)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "disk = { of = \"b1\", fault = \"sync-fails\", file = \"quorum-stat\", times = 1 }", "s.toml:38:50: unknown file name `quorum-stat` (did you mean `quorum-state`?)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "disk = { of = \"b1\", fault = \"sync-fails\", file = \"orders-0/index\", times = 1 }", "s.toml:38:50: a disk fault can target a partition or a file name, but not both (use a value such as `orders-0` or `leader-epoch-checkpoint`)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "disk = { of = \"b1\", fault = \"sync-fails\", stall = \"1s\", times = 1 }", "s.toml:38:51: `stall` requires `fault = \"stalls\"`, not \"sync-fails\""),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "lose-file = { of = \"b1\", file = \"index\" }", "s.toml:38:33: `index` files belong to a specific partition (add the partition, as in `orders-0/index`)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "lose-file = { of = \"leader(orders-0)\", file = \"orders-0\" }", "s.toml:38:20: `leader(orders-0)` is a role, and a role cannot select a process that is down (use the name of the process)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "loss = { from = \"b1\", to = \"b2\", percent = 1, api = \"alter-partitions\" }\nheal-after = \"1s\"", "s.toml:38:53: `api` cannot be \"alter-partitions\" (did you mean \"alter-partition\"?)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "loss = { from = \"b1\", to = \"b2\", percent = 1, responses = true }\nheal-after = \"1s\"", "s.toml:38:59: `responses` requires `api` (for example, use api = \"alter-partition\", responses = true)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "duplicate = { from = \"b1\", to = \"b2\", percent = 1, api = \"fetch\", responses = true }\nheal-after = \"1s\"", "s.toml:38:13: only requests can be duplicated"),
    ("crash = \"leader(orders-0)\"", "crash = \"b1\"\npause = \"b2\"", "s.toml:39:9: a fault can have only one action, but this fault already has `crash`"),
    ("crash = \"leader(orders-0)\"", "", "s.toml:36:1: this fault has no action (expected one of `crash`, `power-off`, `replace-disk`, `shutdown`, `rolling-restart`, `restart`, `pause`, `cut`, `loss`, `delay`, `duplicate`, `response`, `clock-jump`, `clock-drift`, `disk`, `lose-file`, `revoke`, `change-password`, `renew-certificate`, `token-outage`, `admin`, `switch-protocol`, `rolling-upgrade`, `forget-connections`, `reset-connections`)"),
    ("crash = \"leader(orders-0)\"", "answer = \"Produce=drop,client=p9\"", "s.toml:38:10: unknown client `p9` (did you mean `p1`?)"),
    ("crash = \"leader(orders-0)\"", "answer = \"Produce=drop,topic=order\"", "s.toml:38:10: unknown topic `order` (did you mean `orders`?)"),
    ("crash = \"leader(orders-0)\"", "answer = \"Produce=dorp\"", "s.toml:38:10: `dorp` is not `drop`, a time such as 2s or a Kafka error code (did you mean `Produce=drop`?)"),
    ("crash = \"leader(orders-0)\"", "answer = \"OffsetCommit=drop,group=packers\"", "s.toml:38:10: unknown consumer group `packers` (none of the scenario's consumers has a `group`)"),
    ("crash = \"leader(orders-0)\"", "answer = \"Produce=drop,times=always\"", "s.toml:39:17: `restart-after` cannot be used with `response` (to end a `response` fault, use `heal-after`)"),
    ("crash = \"leader(orders-0)\"", "power-off = \"p1\"", "s.toml:38:13: `p1` is a client and has no disk (use `crash`, which works for any process)"),
    ("crash = \"leader(orders-0)\"", "restart = \"leader(orders-0)\"", "s.toml:38:11: `leader(orders-0)` is a role, and a role cannot select a process that is down (use the name of the process)"),
    ("crash = \"leader(orders-0)\"", "pause = \"b1\"", "s.toml:39:17: `restart-after` cannot be used with `pause` (to end a `pause` fault, use `resume-after`)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "pause = \"b1\"", "s.toml:36:1: this `pause` fault never ends (add `resume-after = \"400ms\"` or `heal = \"never\"`)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "clock-drift = { process = \"b1\", ppm = 200 }", "s.toml:36:1: this `clock-drift` fault never ends (add `heal-after = \"400ms\"` or `heal = \"never\"`)"),
    ("crash = \"leader(orders-0)\"", "clock-jump = { process = \"b1\", by = \"-2h\" }", "s.toml:39:17: `restart-after` cannot be used with `clock-jump` (to end a `clock-jump` fault, use `heal-after`)"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "loss = { from = \"b1\", to = \"b2\", percent = 101 }\nheal-after = \"1s\"", "s.toml:38:44: `101` is not a percentage from 0 to 100 with at most four decimal places (for example: loss = { from = \"b1\", to = \"b2\", percent = 10 })"),
    ("crash = \"leader(orders-0)\"\nrestart-after = \"1200ms\"", "loss = { from = \"b1\", to = \"b2\" }\nheal-after = \"1s\"", "s.toml:38:8: `loss` is missing the required key `percent` (The percentage of messages to affect. The value must be a percentage such as 5 or 0.25; for example: loss = { from = \"b1\", to = \"b2\", percent = 10 })"),
    ("cut = [\"leader(orders-0)\", \"followers(orders-0)\"]", "cut = [\"b1\"]", "s.toml:33:7: `cut` must be a list of two elements, each of which is a string, or a list in which each element is a string, not a list of length 1 (for example: cut = [\"b1\", [\"b2\", \"b3\"]])"),
    ("cut = [\"leader(orders-0)\", \"followers(orders-0)\"]", "cut = [\"b1\", [\"b2\", \"b1\"]]", "s.toml:33:7: `b1` is on both sides of `cut`"),
    ("cut = [\"leader(orders-0)\", \"followers(orders-0)\"]", "cut = [\"b1\", []]", "s.toml:33:14: `cut` contains an empty list of targets"),
    ("cut = [\"leader(orders-0)\", \"followers(orders-0)\"]", "cut = [\"b1\", 2]", "s.toml:33:14: an element of `cut` must be a string, or a list in which each element is a string, not the number 2 (for example: cut = [\"b1\", [\"b2\", \"b3\"]])"),
    ("[expect]", "[chaos]\nuntil = \"3s\"\nevery = \"1s\"\nlasts = [\"2s\", \"1s\"]\nkinds = [\"crash\"]\n[expect]", "s.toml:44:9: the first value of `lasts` must not be greater than the second"),
    ("[expect]", "[chaos]\nuntil = \"3s\"\nevery = \"1s\"\nlasts = [\"1s\", \"2s\"]\nkinds = [\"crush\"]\n[expect]", "s.toml:45:10: `kinds` cannot be \"crush\" (did you mean \"crash\"?)"),
    ("[expect]", "[network]\nlatency = [\"0us\", \"1ms\"]\n[expect]", "s.toml:42:11: `latency` must be at least 1us"),
    ("[expect]", "[network]\nlatency-quiet = \"1s\"\n[expect]", "s.toml:42:17: `latency-quiet` must be between 500us and 10ms"),
    ("[expect]", "[[clocks]]\nprocess = \"b9\"\noffset = \"1h\"\n[expect]", "s.toml:42:11: unknown process `b9` (the processes are b1 to b3, k1, p1, c1, admin)"),
    ("[expect]", "[[clocks]]\nprocess = \"b1\"\n[expect]", "s.toml:41:1: a [[clocks]] entry requires `offset`, `drift-ppm` or both"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"create-topic x replication-factor=4\"\n[expect]", "s.toml:43:6: a replication factor of 4 requires 4 brokers, but there are only 3 brokers (a broker can host at most one replica of each partition)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"reassign x\"\n[expect]", "s.toml:43:6: invalid arguments for `reassign` (expected a command such as \"reassign orders-0 to 2,3,4\")"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"abort-transaction orders-0 7\"\n[expect]", "s.toml:43:6: invalid arguments for `abort-transaction` (expected a command such as \"abort-transaction orders-0 producer=7 epoch=3 coordinator-epoch=0\")"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"abort-transaction orders-0 producer=7 epoch=x coordinator-epoch=0\"\n[expect]", "s.toml:43:6: `x` is not an epoch"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"delete-topics x\"\n[expect]", "s.toml:43:6: unknown admin command `delete-topics` (did you mean `delete-topic`?)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"delete-topic or/ders\"\n[expect]", "s.toml:43:6: `or/ders` is not a valid topic name (a topic name consists of 1 to 249 characters from a-z, A-Z, 0-9, `.`, `_` and `-`)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"describe-topic orders now\"\n[expect]", "s.toml:43:6: invalid arguments for `describe-topic` (expected a command such as \"describe-topic orders\")"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"create-partitions orders many\"\n[expect]", "s.toml:43:6: `many` is not a number of partitions"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"reassign orders-0 to 2,99\"\n[expect]", "s.toml:43:6: `99` is not a broker ID from 1 to 63"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"reassign orders to 2\"\n[expect]", "s.toml:43:6: `orders` is not a partition (add a partition number, as in `orders-0`)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"elect-preferred orders\"\n[expect]", "s.toml:43:6: `orders` is not a partition (add a partition number, as in `orders-0`)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"set topic orders min.insync.replica=2\"\n[expect]", "s.toml:43:6: Kafka has no topic configuration key `min.insync.replica` (did you mean `min.insync.replicas`?)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"set broker b1 log.dirs\"\n[expect]", "s.toml:43:6: expected KEY=VALUE, but found `log.dirs`"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"set everything x=1\"\n[expect]", "s.toml:43:6: invalid arguments for `set` (expected a command such as \"set topic orders min.insync.replicas=2\")"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"unset topic orders\"\n[expect]", "s.toml:43:6: invalid arguments for `unset` (expected a command such as \"unset topic orders min.insync.replicas\")"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"update-feature erl=on\"\n[expect]", "s.toml:43:6: unknown feature `erl` (did you mean `elr`?)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"update-feature elr=yes\"\n[expect]", "s.toml:43:6: `elr` cannot be `yes` (expected one of off, on)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"add-voter k7\"\n[expect]", "s.toml:43:6: unknown controller `k7` (the only controller is k1)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"add-voter k1 dir=2\"\n[expect]", "s.toml:43:6: expected directory=NUMBER, but found `dir=2`"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"remove-voter b1\"\n[expect]", "s.toml:43:6: unknown controller `b1` (the only controller is k1)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"delete-records orders-0 to start\"\n[expect]", "s.toml:43:6: `start` is not an offset or `end`"),
    ("[expect]", "[network]\nbetween = [{ racks = [\"A\", \"B\"], latency = [\"1ms\", \"2ms\"] }]\n[expect]", "s.toml:42:23: unknown rack `A` (define the brokers' racks in [cluster], as in racks = [\"A\", \"B\", \"C\"])"),
    ("[expect]", "[[servers]]\nid = \"b4\"\nstart = \"1s\"\n[expect]", "s.toml:42:6: unknown process `b4` (the processes are b1 to b3, k1, p1, c1, admin)"),
    ("[expect]", "[[servers]]\nid = \"p1\"\nstart = \"1s\"\n[expect]", "s.toml:42:6: `p1` is not a server"),
    ("[expect]", "[[servers]]\nid = \"b3\"\n[expect]", "s.toml:41:1: a [[servers]] entry requires `start`, `config` or `kafka`"),
    ("[expect]", "[[servers]]\nid = \"b3\"\nconfig = { \"log.segment.bytes\" = 4096 }\n[expect]", "s.toml:43:34: `log.segment.bytes` cannot be `4096`: topic defaults are shared by all servers, so set this key in [cluster]"),
    ("[expect]", "[expect]\ncounts = { election = \"<= 2\" }", "s.toml:42:12: unknown count `election` (did you mean `elections`?)"),
    ("[expect]", "[expect]\ncounts = { elections = \"few\" }", "s.toml:42:24: `few` is not a comparison (expected one of <, <=, =, !=, >= or > followed by an integer, such as \"<= 2\")"),
    ("[expect]", "[expect]\ncounts = { elections = 2 }", "s.toml:42:24: `elections` must be a string, not the number 2"),
    ("kind  = \"story\"", "kind  = \"measure\"", "s.toml:2:9: a scenario of kind `measure` requires `counts` (add a key such as counts = { elections = \"<= 2\" } to [expect])"),
    ("[expect]", "[[choices]]\npin = \"loss b2->b9 fetch #1 = drop\"\n[expect]", "s.toml:42:7: unknown process `b9` (the processes are b1 to b3, k1, p1, c1, admin)"),
    ("[expect]", "[[choices]]\npin = \"loss b2->b1 fetch #1 = maybe\"\n[expect]", "s.toml:42:7: `loss` cannot be `maybe` (expected `keep` or `drop`)"),
    ("[expect]", "[[choices]]\npin = \"lost b2->b1 fetch #1 = drop\"\n[expect]", "s.toml:42:7: unknown kind of choice `lost` (did you mean `loss`?)"),
    ("[expect]", "[variants]\ntruncation = \"kip-270\"\n[expect]", "s.toml:42:14: `truncation` cannot be \"kip-270\" (did you mean \"kip-279\"?)"),
    ("violated = [\"any-ack-durable\"] ", "violated = [\"any-acks-durable\"] ", "s.toml:42:13: `violated` cannot be \"any-acks-durable\" (did you mean \"any-ack-durable\"?)"),
    ("may-violate = [] ", "may-violate = [\"any-ack-durable\"] ", "s.toml:43:16: \"any-ack-durable\" cannot be in both `violated` and `may-violate`"),
    ("{ \"producer.p1.acks\" = \"all\" }", "{ \"producer.p2.acks\" = \"all\" }", "s.toml:47:9: unknown producer `p2` (did you mean `p1`?)"),
    ("{ \"producer.p1.acks\" = \"all\" }", "{ \"producer.p1.ack\" = \"all\" }", "s.toml:47:9: Kafka has no producer configuration key `ack` (did you mean `acks`?)"),
    ("{ \"producer.p1.acks\" = \"all\" }", "{ \"producer.p1.acks\" = \"none\" }", "s.toml:47:30: `acks` cannot be `none`: expected `0`, `1` or `all`"),
    ("{ \"producer.p1.acks\" = \"all\" }", "{ acks = \"all\" }", "s.toml:47:9: `acks` is a producer configuration key (use `producer.NAME.acks`)"),
    ("{ \"producer.p1.acks\" = \"all\" }", "{ truncaton = \"kip-279\" }", "s.toml:47:9: unknown setting `truncaton` (did you mean `truncation`?)"),
    ("{ \"producer.p1.acks\" = \"all\" }", "{ truncation = \"kip-2790\" }", "s.toml:47:22: `truncation` cannot be \"kip-2790\" (did you mean \"kip-279\"?)"),
    ("{ \"producer.p1.acks\" = \"all\" }", "{ }", "s.toml:47:7: `set` must not be empty (use [expect] for the unmodified scenario)"),
    ("assign = [\"orders-0\"] ", "topics = [\"orders\"] ", "s.toml:28:10: `topics` requires a consumer group (set `group`, or list partitions in `assign`)"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders-0\"]\ntopics = [\"orders\"] ", "s.toml:29:10: `assign`, `topics` and `pattern` are mutually exclusive, but this consumer already has `assign`"),
    ("assign = [\"orders-0\"] ", "group = \"g1\" ", "s.toml:26:1: this consumer has nothing to read (add assign = [\"orders-0\"], or add group = \"g1\" and topics = [\"orders\"])"),
    ("assign = [\"orders-0\"] ", "group = \"g1\"\ntopics = [\"order\"] ", "s.toml:29:11: unknown topic `order` (did you mean `orders`?)"),
    ("assign = [\"orders-0\"] ", "group = \"g1\"\ntopics = [] ", "s.toml:29:10: `topics` must not be empty"),
    ("assign = [\"orders-0\"] ", "group = \"g1\"\npattern = \"orders(\" ", "s.toml:29:11: `orders(` is not a valid pattern: INVALID_REGULAR_EXPRESSION"),
    ("assign = [\"orders-0\"] ", "group = \"\"\ntopics = [\"orders\"] ", "s.toml:28:9: `group` must not be empty"),
    ("assign = [\"orders-0\"] ", "count = 0\nassign = [\"orders-0\"] ", "s.toml:28:9: `count` must be an integer from 1 to 10000, not the number 0"),
    ("assign = [\"orders-0\"] ", "group = \"g1\"\ntopics = [\"orders\"]\nstart = \"2s\"\nstop = \"1s\" ", "s.toml:31:8: `stop` must be later than the start of `c1`"),
    ("assign = [\"orders-0\"] ", "group = \"g1\"\ntopics = [\"orders\"]\nprocessing = { commit = \"later\" } ", "s.toml:30:25: `commit` cannot be \"later\" (did you mean \"after\"?)"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders-0\"]\ndo = [{ at = \"1s\", commit = true }] ", "s.toml:29:29: `commit` requires a consumer group (add a key such as group = \"g1\")"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders-0\"]\ndo = [{ at = \"1s\" }] ", "s.toml:29:7: this entry has no action (expected one of `pause`, `resume`, `seek`, `subscribe`, `subscribe-pattern`, `assign`, `unsubscribe`, `commit`, `close`)"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders-0\"]\ndo = [{ at = \"1s\", pause = true, resume = true }] ", "s.toml:29:43: an entry can have only one action, but this entry already has `pause`"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders-0\"]\ndo = [{ at = \"1s\", unsubscribe = false }] ", "s.toml:29:34: `unsubscribe = false` has no effect"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders-0\"]\ndo = [{ at = \"1s\", seek = { to = \"middle\" } }] ", "s.toml:29:34: `to` cannot be \"middle\" (expected one of \"beginning\", \"end\")"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders-0\"]\ndo = [{ at = \"1s\", seek = { to = { offset = 1, timestamp = 2 } } }] ", "s.toml:29:34: `to` requires exactly one of `offset` and `timestamp`"),
    ("assign = [\"orders-0\"] ", "assign = [\"orders-0\"]\nconfig = { \"group.protocol\" = \"new\" } ", "s.toml:29:31: `group.protocol` cannot be `new`: expected one of `classic`, `consumer`"),
    ("at = \"1.180s\"", "after = \"c1 poll 0\"", "s.toml:32:9: invalid count `0`: polls are counted from 1"),
    ("at = \"1.180s\"", "after = \"p1 poll 1\"", "s.toml:32:9: `p1` is not a consumer"),
    ("at = \"1.180s\"", "after = \"g1 stable\"", "s.toml:32:9: unknown consumer group `g1` (none of the scenario's consumers has a `group`)"),
    ("at = \"1.180s\"", "after = \"c1 assigned orders-3\"", "s.toml:32:9: unknown partition `orders-3` (the last partition of `orders` is `orders-0`)"),
    ("crash = \"leader(orders-0)\"", "crash = \"coordinator(g1)\"", "s.toml:38:9: unknown consumer group `g1` (none of the scenario's consumers has a `group`)"),
    ("crash = \"leader(orders-0)\"", "crash = \"coordinator(g1\"", "s.toml:38:9: `coordinator(g1` has no closing parenthesis (use a target such as `coordinator(g1)`)"),
    ("crash = \"leader(orders-0)\"", "crash = \"members(g1)\"", "s.toml:38:9: unknown consumer group `g1` (none of the scenario's consumers has a `group`)"),
    ("crash = \"leader(orders-0)\"", "crash = \"owner(orders-0)\"", "s.toml:38:9: `owner(…)` takes a group and a partition (use a target such as `owner(g1 orders-0)`)"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"reset-offsets g1 orders earliest\"\n[expect]", "s.toml:43:6: invalid arguments for `reset-offsets` (expected a command such as \"reset-offsets g1 orders to-earliest\")"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"reset-offsets g1 orders to-offset x\"\n[expect]", "s.toml:43:6: `x` is not an offset"),
    ("[expect]", "[[admin]]\nat = \"1s\"\ndo = \"describe-groups g1\"\n[expect]", "s.toml:43:6: unknown admin command `describe-groups` (did you mean `describe-group`?)"),
    ("[expect]", "[[guide]]\ntext = \"x\"\n[expect]", "s.toml:41:1: a guide stop requires `at` or `after` (add a key such as at = \"1.2s\" or after = \"p1 ack 2\")"),
    ("[expect]", "[[guide]]\nat = \"1s\"\n[expect]", "s.toml:41:1: [[guide]] is missing the required key `text` (The text to show when the guide pauses the run. The value must be a string.)"),
    ("[expect]", "[[guide]]\nat = \"5s\"\ntext = \"x\"\n[expect]", "s.toml:42:6: `at` is 5s, but the run ends at 4s (increase `duration`, or choose an earlier time)"),
    ("[expect]", "[[guide]]\nafter = \"p1 acks 2\"\ntext = \" \"\n[expect]", "s.toml:42:9: unknown condition `p1 acks 2` (use one of these forms: \"p1 ack 2\", \"c1 poll 3\", \"c1 processed 10\", \"c1 commit 2\", \"c1 assigned orders-0\", \"c1 revoked orders-0\", \"g1 stable\", \"g1 generation 3\", \"b2 leads orders-0\", \"isr of orders-0 is 1,2\", \"k2 leads the quorum\", \"b1 fenced\", \"b1 unfenced\", \"100 records in orders\" or \"group packers is Stable\")"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \" \"\n[expect]", "s.toml:43:8: `text` must not be empty"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nby = \"2s\"\n[expect]", "s.toml:44:6: `by` requires `ask` (add a key such as ask = \"leader of orders-0\")"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"leader of orders-0\"\nby = \"1s\"\n[expect]", "s.toml:45:6: `by` must be later than `at`"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"leader of order-0\"\n[expect]", "s.toml:44:7: unknown topic `order` (did you mean `orders`?)"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"log end of orders-0 on b4\"\n[expect]", "s.toml:44:7: unknown process `b4` (the processes are b1 to b3, k1, p1, c1, admin)"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"log end of orders-0 in b1\"\n[expect]", "s.toml:44:7: `in b1` is not a replica (use a suffix such as `on b2`, or omit it to select the leader)"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"record one in orders-0\"\n[expect]", "s.toml:44:7: `one` is not an offset: expected a non-negative integer"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"records acknowledged to c1\"\n[expect]", "s.toml:44:7: `c1` is not a producer"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"violation of any-ack-durabel\"\n[expect]", "s.toml:44:7: unknown check `any-ack-durabel` (did you mean `any-ack-durable`?)"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"who leads\"\n[expect]", "s.toml:44:7: unsupported question `who leads` (The question must have one of these forms: \"leader of orders-0\", \"isr of orders-0\", \"log start of orders-0\", \"log end of orders-0 on b2\", \"high watermark of orders-0 on b2\", \"record 3 in orders-0\", \"key E in orders-0\", \"offset of key E in orders-0\", \"lost records of orders-0\", \"records acknowledged to p1\", \"records read by c1\", \"records processed by g1\", \"times g1 processes record 3 of orders-0\", \"owner of orders-0 in g1\", \"committed offset of g1 in orders-0\", \"next offset of c1 in orders-0\", \"generation of g1\", \"consumers of g1 that stop\", \"partitions revoked in g1\", \"topic late\", \"active controller\", \"violation of any-ack-durable\")"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"leader of orders-0\"\ntry = { \"producer.p2.acks\" = \"all\" }\n[expect]", "s.toml:45:9: unknown producer `p2` (did you mean `p1`?)"),
    ("[expect]", "[[guide]]\nat = \"1s\"\ntext = \"x\"\nask = \"leader of orders-0\"\ntry = {}\n[expect]", "s.toml:45:7: `try` must not be empty"),
];

fn lost_ack() -> &'static str {
    include_str!("../../data/scenarios/annotated.toml")
}

fn with_replacement(find: &str, replace: &str) -> String {
    assert!(lost_ack().contains(find), "`{find}` is not in the file");
    lost_ack().replacen(find, replace, 1)
}

#[test]
fn errors_have_location_and_suggestion() {
    let mut mismatches = Vec::new();
    for (find, replace, expected) in CASES {
        let message = match Scenario::read(&with_replacement(find, replace), "s.toml") {
            Ok(_) => "no mistake".to_owned(),
            Err(error) => error.to_string(),
        };
        if message != *expected {
            mismatches.push(format!("    ({find:?}, {replace:?}, {message:?}),"));
        }
    }
    assert!(mismatches.is_empty(), "these error messages have changed:\n{}", mismatches.join("\n"));
}

/// Tests the lookalike characters that word processors, web pages and some editors insert.
#[test]
fn reports_lookalike_characters() {
    let help = |text: &str| {
        Scenario::read(text, "s.toml")
            .expect_err("the text is not valid TOML")
            .help
            .unwrap_or_default()
    };
    assert!(help("name = “quotes”\n").contains("`“` is a typographic quote"));
    assert!(help("name\u{a0}= \"x\"\n").contains("U+00A0"));
    let text = "name = \"wide\"\nduration = \"1s\"\n[cluster]\nbrokers = 1\n";
    let directory = std::env::temp_dir().join(format!("tribunal-utf16-{}", std::process::id()));
    std::fs::create_dir_all(&directory).expect("the test directory can be created");
    for (name, bytes) in [("le", u16::to_le_bytes as fn(u16) -> [u8; 2]), ("be", u16::to_be_bytes)]
    {
        let file = directory.join(format!("{name}.toml"));
        let units = std::iter::once(0xFEFF).chain(text.encode_utf16());
        std::fs::write(&file, units.flat_map(bytes).collect::<Vec<u8>>())
            .expect("the test file is writable");
        assert_eq!(
            Scenario::load(&file).map(|scenario| scenario.name).map_err(|error| error.to_string()),
            Ok("wide".to_owned())
        );
    }
    std::fs::remove_dir_all(&directory).expect("the test directory can be removed");
}
