//! Tests that each order earns exactly one point, even if the service or its database fails.

use std::collections::BTreeMap;
use std::error::Error;

use shop_service::points::{self, Account, Accounts};
use tribunal::service::{Dependency, Env};
use tribunal::{Batch, Scenario, service};

// ANCHOR: test
type Table = BTreeMap<Vec<u8>, Account>;

struct FakeDatabase(Dependency<Table>);

impl Accounts for FakeDatabase {
    async fn load(&self, customer: &[u8]) -> Result<Account, Box<dyn Error>> {
        Ok(self.0.call(|table| table.get(customer).copied().unwrap_or_default()).await?)
    }

    async fn save(&self, customer: &[u8], account: Account) -> Result<(), Box<dyn Error>> {
        Ok(self.0.call(|table| _ = table.insert(customer.to_vec(), account)).await?)
    }
}

fn credit<A: Accounts + 'static>(connect: fn(Dependency<Table>) -> A) -> Batch {
    let scenario = Scenario::load("points.toml".as_ref()).expect("the scenario is valid");
    let run = move |env: Env| {
        points::run(
            env.bootstrap_servers().to_owned(),
            connect(env.dependency("database")),
            env.shutdown_signal(),
        )
    };
    service("points", run)
        .dependency("database", Table::new)
        .check_state("database", |table: &Table, topics| {
            let points: usize = table.values().map(|account| account.points).sum();
            assert_eq!(points, topics.records("orders").len(), "expected one point for each order");
        })
        .allow("reprocessed")
        .run_seeds(&scenario, 0..20)
}

#[test]
fn each_order_earns_one_point() {
    assert_eq!(credit(FakeDatabase).failures, []);
}
// ANCHOR_END: test

/// A database without the column `next_offset`, which has the same effect as a service that does
/// not compare offsets.
struct WithoutOffsets(FakeDatabase);

impl Accounts for WithoutOffsets {
    async fn load(&self, customer: &[u8]) -> Result<Account, Box<dyn Error>> {
        self.0.load(customer).await
    }

    async fn save(&self, customer: &[u8], account: Account) -> Result<(), Box<dyn Error>> {
        self.0.save(customer, Account { next_offset: 0, ..account }).await
    }
}

#[test]
fn service_credits_points_twice_if_it_does_not_store_offsets() {
    let batch = credit(|database| WithoutOffsets(FakeDatabase(database)));
    println!("{} of {} fail: {:?}", batch.failed, batch.seeds, batch.failures.first());
    assert!(batch.failed > 0);
    assert!(
        batch
            .failures
            .iter()
            .all(|failure| failure.detail.starts_with("the state of `database` is wrong"))
    );
}
