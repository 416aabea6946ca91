//! Generates clusters with weak settings.

/// A seeded source of choices (SplitMix64).
struct Choices(u64);

impl Choices {
    fn up_to(&mut self, high: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((bits >> 40) % high as u64).expect("the value is below `high`") + 1
    }

    fn one_of<T: Copy>(&mut self, items: &[T]) -> T {
        items.get(self.up_to(items.len()) - 1).copied().expect("the index is in range")
    }
}

/// A cluster whose clients work as long as nothing fails.
pub struct Cluster {
    pub brokers: usize,
    /// The number of controllers that are not also brokers.
    pub dedicated_controllers: usize,
    /// The number of racks, which the servers occupy in turn.
    pub racks: usize,
    /// The keys of `[cluster]` that do not depend on the number of servers.
    pub cluster_keys: String,
    /// The tables of the topics and the clients, in which `END` stands for the end of the load.
    pub tables: String,
    /// The failure to audit.
    pub failure: &'static str,
}

impl Cluster {
    pub fn generate(seed: u64) -> Self {
        let mut choices = Choices(seed);
        let brokers = choices.up_to(5);
        let controllers = choices.one_of(&[1, 3, 3]);
        let is_combined = controllers <= brokers && choices.one_of(&[false, true]);
        let racks = choices.one_of(&[0, 0, 2, 3]).min(brokers);
        let offsets_factor = choices.up_to(brokers.min(3));
        let mut failures = vec![
            "broker-crash",
            "disk-loss",
            "disk-loss",
            "leader-partition",
            "rolling-restart",
            "power-loss",
            "consumer-crash",
        ];
        if racks > 1 {
            failures.extend(["rack-loss"; 4]);
        }
        let cluster_keys = format!(
            "controllers = {controllers}\ncombined = {is_combined}\nkafka = '{}'\n\
             config = {{ 'offsets.topic.replication.factor' = {offsets_factor}, \
             'offsets.topic.num.partitions' = 7, 'transaction.state.log.num.partitions' = 5, \
             'transaction.state.log.replication.factor' = {offsets_factor}, \
             'transaction.state.log.min.isr' = 1, 'unclean.leader.election.enable' = {}, \
             'broker.session.timeout.ms' = {} }}",
            choices.one_of(&["3.2", "3.6", "3.9", "4.1", "4.3"]),
            choices.one_of(&[false, false, true]),
            choices.one_of(&[9_000, 9_000, 45_000]),
        );
        let topics = 0..choices.up_to(3);
        Self {
            brokers,
            dedicated_controllers: if is_combined { 0 } else { controllers },
            racks,
            cluster_keys,
            tables: topics.map(|number| topic_and_clients(&mut choices, number, brokers)).collect(),
            failure: choices.one_of(&failures),
        }
    }

    /// Returns the scenario, with spare brokers and standby controllers that are not in use yet.
    pub fn scenario(&self, spares: usize, standbys: usize, seconds: usize) -> String {
        let racks = |key: &str, servers: usize| match self.racks {
            0 => String::new(),
            count => {
                let names = Vec::from_iter((0..servers).map(|index| format!("r{}", index % count)));
                format!("{key} = {names:?}\n")
            }
        };
        format!(
            "name = 'generated'\nprofile = 'kafka'\nduration = '{seconds}s'\n\
             [cluster]\nbrokers = {}\nspare-brokers = {spares}\nstandby-controllers = {standbys}\n\
             {}{}{}\n{}",
            self.brokers,
            racks("racks", self.brokers + spares),
            racks("controller-racks", self.dedicated_controllers + standbys),
            self.cluster_keys,
            self.tables.replace("END", &format!("{seconds}s")),
        )
    }
}

fn topic_and_clients(choices: &mut Choices, number: usize, brokers: usize) -> String {
    let factor = choices.up_to(brokers.min(3));
    let minimum = choices.one_of(&[1, 1, factor]);
    let producer = choices.one_of(&[
        "acks = 'all'",
        "acks = 'all'",
        "acks = '1'",
        "retries = 0",
        "'delivery.timeout.ms' = 35000",
        "'transactional.id' = 'tNUMBER'",
    ]);
    let tables = format!(
        "[[topics]]\nname = 'topicNUMBER'\npartitions = {}\nreplication-factor = {factor}\n\
         config = {{ 'min.insync.replicas' = {minimum} }}\n\
         [[producers]]\nid = 'producerNUMBER'\ntopic = 'topicNUMBER'\nconfig = {{ {producer} }}\n\
         load = {{ from = '15s', until = 'END', rate = 2 }}\n\
         [[consumers]]\nid = 'consumerNUMBER'\ncount = 2\ngroup = 'groupNUMBER'\n\
         topics = ['topicNUMBER']\nconfig = {{ 'auto.offset.reset' = '{}' }}\n\
         processing = {{ commit = '{}' }}\n",
        choices.up_to(5),
        choices.one_of(&["earliest", "latest"]),
        choices.one_of(&["auto", "after", "before"]),
    );
    tables.replace("NUMBER", &number.to_string())
}
