//! Parses `[[services]]`, which lists the custom programs that a test runs in the simulation.

use crate::client::service::ServiceSetup;
use crate::config::Variants;
use crate::scenario::error::Read;
use crate::scenario::format::client_tables::SERVICE;
use crate::scenario::format::document::ReadTable;
use crate::scenario::parts::model::ServiceSpec;
use crate::scenario::reader::scope::NamesInScope;
use crate::time::Instant;

pub(in crate::scenario) fn services(root: &ReadTable<'_>, scope: &NamesInScope, variants: Variants) -> Read<Vec<ServiceSpec>> {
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
