//! A shop's loyalty service, which credits one point to a customer's account in a database for each
//! order.

use std::error::Error;
use std::pin::pin;
use std::time::Duration;

use rdkafka::Message;
use rdkafka::consumer::{CommitMode, Consumer};
use rdkafka::error::KafkaResult;
use rdkafka::message::BorrowedMessage;

use crate::{next, orders};

/// A row in the database.
#[derive(Clone, Copy, Debug, Default)]
pub struct Account {
    /// The number of the customer's orders.
    pub points: usize,
    /// The offset after the customer's last credited order.
    pub next_offset: i64,
}

/// The queries that the service needs. In production, a connection pool implements this trait.
pub trait Accounts {
    fn load(&self, customer: &[u8]) -> impl Future<Output = Result<Account, Box<dyn Error>>>;
    fn save(
        &self,
        customer: &[u8],
        account: Account,
    ) -> impl Future<Output = Result<(), Box<dyn Error>>>;
}

/// Credits each order until `shutdown` completes.
pub async fn run(
    servers: String,
    accounts: impl Accounts,
    shutdown: impl Future<Output = ()>,
) -> KafkaResult<()> {
    let (orders, mut shutdown) = (orders(&servers, "points")?, pin!(shutdown));
    loop {
        let order = tokio::select! {
            order = next(&orders) => order?,
            () = &mut shutdown => return Ok(()),
        };
        while let Err(error) = credit(&accounts, &order).await {
            tracing::warn!("retrying after a database error: {error}");
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        orders.commit_message(&order, CommitMode::Sync)?;
    }
}

async fn credit(
    accounts: &impl Accounts,
    order: &BorrowedMessage<'_>,
) -> Result<(), Box<dyn Error>> {
    let customer = order.key().unwrap_or_default();
    let Account { points, next_offset } = accounts.load(customer).await?;
    // The account stores the offset, so an order that is processed again is not credited again.
    if order.offset() >= next_offset {
        accounts
            .save(customer, Account { points: points + 1, next_offset: order.offset() + 1 })
            .await?;
    }
    Ok(())
}
