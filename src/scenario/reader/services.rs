//! Parses `[[services]]`, which lists the custom programs that a test runs in the simulation.

use crate::error::Read;
use crate::format::client_tables::SERVICE;
use crate::format::document::ReadTable;
use crate::parts::model::ServiceSpec;
use crate::reader::scope::NamesInScope;
use tribunal_kafka::client::service::ServiceSetup;
use tribunal_model::config::Variants;
use tribunal_model::time::Instant;

pub(crate) fn services(root: &ReadTable<'_>, scope: &NamesInScope, variants: Variants) -> Read<Vec<ServiceSpec>> {
    let mut all = Vec::new();
    for table in root.tables("services", &SERVICE)? {
        let name = table.need("id").text()?.to_owned();
        let process = scope.process_named(&name).expect("the scope contains every client");
        let start = table.or("start", Instant::ZERO, |item| scope.moment(item))?;
        // The `security` module parses the `user` key. The key is read here only so that `ReadTable::close` sees it as used.
        table.get("user");
        table.close();
        let setup = ServiceSetup { process, name, bootstrap: scope.bootstrap.clone(), variants };
        all.push(ServiceSpec { setup, start });
    }
    Ok(all)
}
