//! A test client that supports every version of the Kafka protocol, and an in-process cluster for
//! the client to connect to.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use tribunal_core::scenario::Scenario;
use tribunal_serve::Served;
use tribunal_wire::messages::create_topics::{
    CreatableTopic, CreateTopicsRequest, CreateTopicsResponse,
};
use tribunal_wire::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use tribunal_wire::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use tribunal_wire::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use tribunal_wire::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};
use tribunal_wire::{APIS, Reader, Uuid, Version, Wire};

/// The Kafka error codes that the tests expect.
pub mod code {
    pub const OFFSET_OUT_OF_RANGE: i16 = 1;
    pub const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
    pub const REPLICA_NOT_AVAILABLE: i16 = 9;
    pub const COORDINATOR_LOADING: i16 = 14;
    pub const COORDINATOR_NOT_AVAILABLE: i16 = 15;
    pub const NOT_COORDINATOR: i16 = 16;
    pub const INVALID_TOPIC_EXCEPTION: i16 = 17;
    pub const ILLEGAL_GENERATION: i16 = 22;
    pub const INCONSISTENT_GROUP_PROTOCOL: i16 = 23;
    pub const UNKNOWN_MEMBER_ID: i16 = 25;
    pub const INVALID_REPLICA_ASSIGNMENT: i16 = 39;
    pub const INVALID_CONFIG: i16 = 40;
    pub const INVALID_REQUEST: i16 = 42;
    pub const INVALID_TXN_STATE: i16 = 48;
    pub const INVALID_PRODUCER_EPOCH: i16 = 47;
    pub const CONCURRENT_TRANSACTIONS: i16 = 51;
    pub const OPERATION_NOT_ATTEMPTED: i16 = 55;
    pub const GROUP_ID_NOT_FOUND: i16 = 69;
    pub const MEMBER_ID_REQUIRED: i16 = 79;
    pub const UNKNOWN_TOPIC_ID: i16 = 100;
    pub const TRANSACTION_ABORTABLE: i16 = 120;
    pub const INVALID_RECORD: i16 = 87;
    pub const PRODUCER_FENCED: i16 = 90;
    pub const INVALID_UPDATE_VERSION: i16 = 95;
}

pub fn version(key: i16, number: i16) -> Version {
    let api = APIS.iter().find(|api| api.key == key).expect("the broker supports the API");
    Version { number, is_flexible: number >= api.flexible }
}

/// A connection to one broker.
pub struct Client {
    socket: TcpStream,
    correlation: i32,
}

impl Client {
    pub fn connect(address: &str) -> Self {
        let socket = TcpStream::connect(address).expect("the broker listens");
        // The timeout only prevents a test from hanging when a response never arrives.
        socket
            .set_read_timeout(Some(Duration::from_secs(180)))
            .expect("the socket accepts a read timeout");
        Self { socket, correlation: 0 }
    }

    /// Sends a request and returns the response, or `None` if the broker closes the connection
    /// instead.
    pub fn try_send<T: Wire>(&mut self, key: i16, number: i16, body: &impl Wire) -> Option<T> {
        let api_version = version(key, number);
        self.correlation += 1;
        let plain = Version { number: 0, is_flexible: false };
        let mut frame = Vec::new();
        key.write(&mut frame, plain);
        number.write(&mut frame, plain);
        self.correlation.write(&mut frame, plain);
        "tests".to_owned().write(&mut frame, plain);
        if api_version.is_flexible {
            frame.push(0);
        }
        body.write(&mut frame, api_version);
        let length = i32::try_from(frame.len()).expect("the frame length fits in an i32");
        self.socket.write_all(&[&length.to_be_bytes()[..], &frame].concat()).ok()?;
        let mut length = [0; 4];
        self.socket.read_exact(&mut length).ok()?;
        let mut frame = vec![
            0;
            usize::try_from(i32::from_be_bytes(length))
                .expect("the frame length is not negative")
        ];
        self.socket.read_exact(&mut frame).ok()?;
        // The ApiVersions response uses the oldest header format, because the client does not know
        // the broker's versions yet (KIP-511).
        let body = frame.split_off(if api_version.is_flexible && key != 18 { 5 } else { 4 });
        let response = T::read(&mut Reader::new(body.into()), api_version);
        Some(response.unwrap_or_else(|error| {
            panic!("invalid response to API {key} version {number}: {error}")
        }))
    }

    /// Waits until the broker closes the connection. Returns false if the read times out instead.
    pub fn is_closed_eventually(&mut self) -> bool {
        match self.socket.read(&mut [0]) {
            Ok(length) => length == 0,
            Err(error) => error.kind() == std::io::ErrorKind::ConnectionReset,
        }
    }

    pub fn send<T: Wire>(&mut self, key: i16, number: i16, body: &impl Wire) -> T {
        self.try_send(key, number, body).expect("the broker responds")
    }
}

/// A cluster with three brokers, unless a scenario specifies otherwise.
pub struct Cluster {
    bootstrap: String,
    /// The in-process cluster, or `None` when testing an external cluster.
    _served: Option<Served>,
}

impl Cluster {
    pub fn start() -> Self {
        Self::from(Served::start(None, 1).expect("the cluster starts"))
    }

    /// Connects to an external cluster, such as Apache Kafka.
    pub fn external(bootstrap: String) -> Self {
        Self { bootstrap, _served: None }
    }

    /// Starts the cluster that the given scenario text describes.
    pub fn from_scenario(text: &str) -> Self {
        let scenario = Scenario::read(text, "cluster").expect("the scenario is valid");
        Self::from(Served::start(Some(&scenario), 1).expect("the cluster starts"))
    }

    pub fn connect(&self, broker: i32) -> Client {
        let index = usize::try_from(broker - 1).expect("brokers are numbered from 1");
        Client::connect(self.bootstrap.split(',').nth(index).expect("the broker exists"))
    }

    /// Creates a topic with a replica on every broker, and returns the topic ID.
    pub fn create_topic(&self, name: &str, partitions: i32) -> Uuid {
        let brokers = i16::try_from(self.bootstrap.split(',').count())
            .expect("the broker count fits in an i16");
        let topic = CreatableTopic {
            name: name.to_owned(),
            num_partitions: partitions,
            replication_factor: brokers,
            ..Default::default()
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        let created: CreateTopicsResponse = self.connect(1).send(19, 7, &request);
        assert_eq!(created.topics[0].error_code, 0, "{created:?}");
        // Wait until the other brokers know about the topic.
        for broker in 2..=i32::from(brokers) {
            leader(&mut self.connect(broker), name);
        }
        created.topics[0].topic_id
    }

    /// Connects to the leader of a topic's first partition.
    pub fn leader(&self, topic: &str) -> Client {
        let leader = leader(&mut self.connect(1), topic);
        self.connect(leader)
    }

    /// Connects to the coordinator of a group (key type 0) or of a transactional ID (key type 1).
    pub fn coordinator(&self, key_type: i8, key: &str) -> Client {
        let request = FindCoordinatorRequest {
            key_type,
            coordinator_keys: vec![key.to_owned()],
            ..Default::default()
        };
        retry(|| {
            let found: FindCoordinatorResponse = self.connect(1).send(10, 4, &request);
            (found.coordinators[0].error_code == 0)
                .then(|| self.connect(found.coordinators[0].node_id))
        })
    }

    /// Initializes a transactional producer and returns its producer ID and epoch.
    pub fn producer(&self, id: &str) -> (i64, i16) {
        let mut coordinator = self.coordinator(1, id);
        let request = InitProducerIdRequest {
            transactional_id: Some(id.to_owned()),
            transaction_timeout_ms: 60_000,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        retry(|| {
            let initialized: InitProducerIdResponse = coordinator.send(22, 5, &request);
            (initialized.error_code == 0)
                .then_some((initialized.producer_id, initialized.producer_epoch))
        })
    }
}

impl From<Served> for Cluster {
    fn from(served: Served) -> Self {
        Self { bootstrap: served.bootstrap().to_owned(), _served: Some(served) }
    }
}

/// Calls the closure `attempt` until it succeeds, because a new cluster needs time to elect leaders
/// and create internal topics.
pub fn retry<T>(mut attempt: impl FnMut() -> Option<T>) -> T {
    for _ in 0..18_000 {
        if let Some(result) = attempt() {
            return result;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    panic!("timed out waiting for the cluster");
}

fn leader(client: &mut Client, topic: &str) -> i32 {
    let topics =
        Some(vec![MetadataRequestTopic { name: Some(topic.to_owned()), ..Default::default() }]);
    retry(|| {
        let response: MetadataResponse =
            client.send(3, 12, &MetadataRequest { topics: topics.clone(), ..Default::default() });
        response.topics[0]
            .partitions
            .first()
            .map(|partition| partition.leader_id)
            .filter(|leader| *leader > 0)
    })
}

/// Builds a request that writes one record to the first partition of `orders`. The request works
/// with any version that predates topic IDs.
pub fn produce_request(batch: bytes::Bytes, transactional_id: Option<&str>) -> ProduceRequest {
    let partition_data = vec![PartitionProduceData { records: Some(batch), ..Default::default() }];
    let topic_data =
        vec![TopicProduceData { name: "orders".to_owned(), partition_data, ..Default::default() }];
    ProduceRequest {
        transactional_id: transactional_id.map(str::to_owned),
        acks: -1,
        timeout_ms: 10_000,
        topic_data,
        ..Default::default()
    }
}

/// Builds a batch with one record. `producer` holds the producer ID, the producer epoch and the
/// record's sequence number.
pub fn batch(producer: Option<(i64, i16, u32)>) -> bytes::Bytes {
    use tribunal_core::event::ProducerFacts;
    use tribunal_core::ids::{ProducerEpoch, ProducerId, Sequence};
    use tribunal_core::record::{BatchBuilder, stamp_producer};
    let now = tribunal_serve::now();
    let mut builder = BatchBuilder::new(now);
    builder.append(now, Some(b"key"), Some(b"value"), &[]);
    let batch = builder.build();
    let Some((id, epoch, sequence)) = producer else { return batch };
    let (id, epoch) = (
        u64::try_from(id).expect("the producer ID is not negative"),
        u16::try_from(epoch).expect("the producer epoch is not negative"),
    );
    let producer_info = ProducerFacts {
        id: ProducerId(id),
        epoch: ProducerEpoch(epoch),
        base_sequence: Sequence(sequence),
    };
    stamp_producer(&batch, producer_info, true)
}

/// Returns the error code of the only partition in the response.
pub fn produce_error(response: &ProduceResponse) -> i16 {
    response.responses[0].partition_responses[0].error_code
}
