//! Generates the sequences of a log and of transactions.

use crate::subjects::Generator;

const LENGTH: usize = 30;
const RECORDS: &str = "{a|b|c|a|b|c|a-|b-} {||a|b|c|c-} {|||a|b} {|||||skew=-1000|skew=1000}";
const LIST: &str =
    "list {earliest|latest|max-timestamp|max-timestamp|150|950|2150|4150} {|committed}";

/// Adds weighted steps, in which `X` stands for one of `names` and `R` for some records.
fn add_steps(generator: &mut Generator, names: &str, steps: &[(usize, &str)]) {
    for _ in 0..LENGTH {
        let step = generator.weighted(steps);
        generator.add(&step.replace('X', names).replace('R', RECORDS));
        // A replaced process often continues with any kind of request before its successor does.
        if let Some(restarted) = step.strip_prefix("restart {").and_then(|it| it.get(..1))
            && generator.below(2) == 0
        {
            let next = generator.pick(&["bump X", "send X R", "{commit|abort} X", "offset X"]);
            generator.add(&next.replace('X', &restarted.to_lowercase()).replace('R', RECORDS));
        }
    }
}

pub fn idempotent(generator: &mut Generator) {
    generator.set(3, "producer.id.expiration.ms=2040");
    generator.set(3, "topic:segment.ms=500");
    generator.set(6, "topic:message.timestamp.type=LogAppendTime");
    generator.set(6, "topic:message.timestamp.{before|after}.max.ms=500");
    generator.set(8, "topic:max.message.bytes=95");
    let steps = [
        (42, "send X R"),
        (8, "send X R codec={gzip|snappy|lz4|zstd}"),
        (3, "send N R"),
        (4, "drop X R"),
        (15, "resend X {1|1|2|3|5|6}"),
        (6, "bump X"),
        (2, "restart X"),
        (6, "delete {0|1|2|4|-1}"),
        (10, LIST),
        (4, "failover"),
        (2, "reboot"),
        (3, "wait {800|2000}"),
    ];
    add_steps(generator, "{P|P|Q}", &steps);
}

pub fn cleanup(generator: &mut Generator) {
    generator.set(1, "topic:cleanup.policy={compact|compact|delete|compact,delete}");
    generator.set(1, "topic:segment.ms={100|500}");
    generator.set(1, "topic:retention.ms=3060");
    generator.set(1, "topic:delete.retention.ms=700");
    generator.set(2, "topic:min.cleanable.dirty.ratio=0.01");
    generator.set(5, "topic:retention.bytes=500");
    // The lag ends in another check interval than the other timeouts, whose order is undefined.
    generator.set(5, "topic:min.compaction.lag.ms=730");
    generator.set(5, "topic:max.compaction.lag.ms=1060");
    let steps = [
        (30, "send {N|P} R"),
        (25, "send X R"),
        (1, "send N _"),
        (18, "{commit|commit|abort} X"),
        (8, "wait {800|2000}"),
        (3, "delete {0|1|2|4}"),
        (5, LIST),
        (3, "resend P {1|2}"),
        (2, "failover"),
        (1, "set cleanup.policy={compact|delete|compact,delete}"),
    ];
    let name = generator.pick(&["T", "V"]);
    add_steps(generator, name, &steps);
}

pub fn transactions(generator: &mut Generator) {
    generator.set(4, "transactional.id.expiration.ms=3030");
    generator.set(5, "producer.id.expiration.ms=2040");

    let (names, restart) = generator
        .pick(&[("{T|T|T|T|U|U|t}", "restart {T|T|U}"), ("{V|V|V|V|W|W|v}", "restart {V|V|W}")]);
    let steps = [
        (35, "send X R"),
        (2, "drop X R"),
        (7, "resend X {1|1|2|3}"),
        (20, "{commit|commit|abort} X {|||||lost}"),
        (1, "{commit|abort} X offline"),
        (4, "end-again X"),
        (4, restart),
        (4, "bump X {||lost}"),
        (8, "offset X {||||late}"),
        (3, "plain-offset"),
        (2, "list-transactions {|Ongoing|Empty|CompleteCommit|CompleteAbort} {|older=950}"),
        (3, "delete {0|1|2|4}"),
        (4, LIST),
        (6, "failover {|groups|transactions}"),
        (4, "wait {1000|3000}"),
    ];
    add_steps(generator, names, &steps);
}
