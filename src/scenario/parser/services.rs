//! Parses `[[services]]`, which lists the custom programs that a test runs in the simulation.

use crate::error::ParseResult;
use crate::format::client_tables::SERVICE;
use crate::format::document::ValidatedTable;
use crate::model::types::ServiceSpec;
use crate::parser::scope::NamesInScope;
use tribunal_kafka::client::service::ServiceSetup;
use tribunal_model::config::Variants;
use tribunal_model::time::Instant;

pub(crate) fn services(
    root: &ValidatedTable<'_>,
    scope: &NamesInScope,
    variants: Variants,
) -> ParseResult<Vec<ServiceSpec>> {
    let mut specs = Vec::new();
    for table in root.tables("services", &SERVICE)? {
        let name = table.required("id").text()?.to_owned();
        let process = scope.process_named(&name).expect("the scope contains every client");
        let start = table.get_or("start", Instant::ZERO, |item| scope.start_time(item))?;
        // The `security` module parses the `user` key. The key is read here only so that
        // `ValidatedTable::assert_all_read` sees it as used.
        table.get("user");
        table.assert_all_read();
        let setup = ServiceSetup { process, name, bootstrap: scope.bootstrap.clone(), variants };
        specs.push(ServiceSpec { setup, start });
    }
    Ok(specs)
}
