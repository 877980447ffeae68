//! Plans the reading of streams and tables, with their watermarks and TTL.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use datafusion::common::{Result, TableReference, plan_datafusion_err};
use tidemill_sql_core::schema::{ROWTIME, SqlType, WINDOW_END, WINDOW_START, extended};
use tidemill_sql_ksql::ast::SourceKind;
use tidemill_sql_ksql::catalog::{Catalog, Source};
use tidemill_sql_standard::CURRENT_ROWS;

use super::ViewOptions;
use super::graph::Graph;
use super::properties::{Distribution, Properties};
use crate::plan::{Field, NodeId, Operator, Scan, UPSERT_COLUMNS};
use crate::scalar::Scalar;

/// The columns that a view reads from each source.
pub(super) struct Scans<'a> {
    catalog: &'a Catalog,
    pub(super) options: &'a ViewOptions,
    /// The source whose first task emits constant rows. A batch query needs none.
    first_source: Option<String>,
    columns: BTreeMap<String, BTreeSet<String>>,
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// Returns the columns that identify a row of a table.
fn key_names(source: &Source) -> Vec<&str> {
    let bounds = source.topic.key.window.map(|_| [WINDOW_START, WINDOW_END]);
    source.schema.key().map(|key| &*key.name).chain(bounds.into_iter().flatten()).collect()
}

impl<'a> Scans<'a> {
    pub(super) fn new(catalog: &'a Catalog, options: &'a ViewOptions, first_source: Option<String>) -> Self {
        Self { catalog, options, first_source, columns: BTreeMap::new() }
    }

    fn has_upserts(&self, source: &Source) -> bool {
        source.kind == SourceKind::Table && !self.options.reads_snapshots
    }

    /// Adds the scan of all columns of a source that were asked for so far.
    fn scan(&self, graph: &mut Graph<'_>, name: &str) -> Result<(NodeId, &'a Source)> {
        let source =
            self.catalog.source(name).ok_or_else(|| plan_datafusion_err!("'{name}' does not exist"))?;
        let needs_time = self.options.watermark_delay.or(self.options.state_ttl).is_some();
        let mut names = if self.has_upserts(source) {
            key_names(source)
        } else if needs_time {
            vec![ROWTIME]
        } else {
            Vec::new()
        };
        let others: Vec<&str> = self
            .columns
            .get(name)
            .into_iter()
            .flatten()
            .map(String::as_str)
            .filter(|name| !names.contains(name))
            .collect();
        names.extend(others);
        let all = extended(&source.schema, source.topic.key.window.is_some());
        let columns: Vec<Field> = names
            .into_iter()
            .filter_map(|name| all.find(name))
            .map(|column| Field { name: Arc::clone(&column.name), kind: column.kind.clone() })
            .collect();
        let upsert = UPSERT_COLUMNS.into_iter().filter(|_| self.has_upserts(source));
        let fields = columns
            .iter()
            .map(|column| Field { name: Arc::clone(&column.name), kind: column.kind.stored() })
            .chain(upsert.map(|(name, kind)| Field { name: name.into(), kind }))
            .collect();
        let distribution =
            Distribution::Source(self.options.source_partitions.get(name).copied().unwrap_or(1));
        let scan = Operator::Scan(Scan { source: Arc::clone(&source.name), columns });
        Ok((graph.add(scan, Vec::new(), fields, Properties::new(distribution, true)), source))
    }

    /// Returns the changes of some columns of a source.
    pub(super) fn read(
        &mut self,
        graph: &mut Graph<'_>,
        reference: &TableReference,
        columns: &[&str],
    ) -> Result<NodeId> {
        let name = reference.table();
        self.columns
            .entry(name.to_owned())
            .or_default()
            .extend(columns.iter().map(|name| (*name).to_owned()));
        let (scan, source) = self.scan(graph, name)?;
        let node = if self.has_upserts(source) {
            let key: Vec<usize> = (0..key_names(source).len()).collect();
            // Upserts are repartitioned by their key, because producers differ in their partitioners and serializers.
            let upserts = match reference.schema() {
                Some(CURRENT_ROWS) => graph.with_read_progress(scan, &key),
                _ => graph.partition_by(scan, &key),
            };
            latest(graph, upserts, source)
        } else {
            self.stream(graph, scan, source)
        };
        let positions = columns.iter().filter_map(|name| position(graph.fields(node), name));
        graph.project(node, Scalar::columns(positions))
    }

    /// Applies the watermark and the TTL to a scan whose first column is `ROWTIME`.
    fn stream(&self, graph: &mut Graph<'_>, mut node: NodeId, source: &Source) -> NodeId {
        if let Some(delay) = self.options.watermark_delay {
            let declared = source.timestamp.as_ref().and_then(|column| source.schema.find(&column.name));
            let declared =
                declared.filter(|column| column.kind != SqlType::String && !column.kind.has_exact_type());
            let declared = declared.and_then(|column| position(graph.fields(node), &column.name));
            let watermark = Operator::Watermark {
                time: 0,
                delay_ms: millis(delay),
                idle_timeout_ms: millis(self.options.idle_timeout),
            };
            node = graph.add_after(node, watermark, |properties| {
                properties.times = declared.into_iter().chain([0]).map(|column| (column, 0)).collect()
            });
        }
        if let Some(ttl) = self.options.state_ttl {
            node = graph.add_after(node, Operator::Expire { time: 0, ttl_ms: millis(ttl) }, |properties| {
                properties.is_append_only = false;
                properties.times = BTreeMap::new();
            });
        }
        node
    }

    /// Returns constant rows, which the first task of the first source emits.
    pub(super) fn values(
        &self,
        graph: &mut Graph<'_>,
        rows: Vec<Vec<Scalar>>,
        fields: Vec<Field>,
    ) -> Result<NodeId> {
        let scan =
            self.first_source.as_ref().map(|name| self.scan(graph, name)).transpose()?.map(|(scan, _)| scan);
        let distribution =
            scan.map_or(Distribution::Source(1), |scan| graph.properties(scan).distribution.clone());
        let properties = Properties::new(distribution, true).with_keys((rows.len() <= 1).then(BTreeSet::new));
        Ok(graph.add(Operator::Values { rows }, Vec::from_iter(scan), fields, properties))
    }
}

fn position(fields: &[Field], name: &str) -> Option<usize> {
    fields.iter().position(|field| *field.name == *name)
}

/// Turns upserts that are partitioned by their key into changes.
fn latest(graph: &mut Graph<'_>, input: NodeId, source: &Source) -> NodeId {
    let key_count = key_names(source).len();
    let fields = graph.fields(input)[..graph.width(input) - UPSERT_COLUMNS.len()].to_vec();
    let view_key = source
        .schema
        .view_key()
        .and_then(|parts| parts.iter().map(|part| position(&fields, &part.name)).collect());
    let keys = view_key.into_iter().chain([(0..key_count).collect()]);
    let properties = Properties { is_append_only: false, ..graph.properties(input).clone() }.with_keys(keys);
    graph.add(Operator::Latest { key_count }, vec![input], fields, properties)
}
