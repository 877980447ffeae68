//! Groups the rows of a batch into few multi-row statements, with the same result as applying the records one
//! by one.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::ptr;

use super::statement::{Batching, Statement, StatementAction};

/// The row change of one record.
#[derive(Debug, Clone)]
pub(super) struct EncodedChange<'a> {
    pub(super) statement: &'a Statement,
    /// The encoded primary key. Empty if rows cannot conflict.
    pub(super) key: &'a [u8],
    /// The row's range in the batch's buffer.
    pub(super) row: Range<usize>,
    pub(super) batching: Batching,
}

/// A statement and its rows.
#[derive(Debug)]
pub(super) struct PlanStep<'a> {
    pub(super) statement: &'a Statement,
    pub(super) rows: Vec<Range<usize>>,
}

/// Returns the statements in execution order.
///
/// A truncate, and a row that is not [`Batching::Free`], is an ordering barrier: no row moves across it.
/// Between barriers, rows with different keys may be reordered, and rows with the same key keep their order.
/// If successive rows of a key use the same statement, only the last is kept, because a statement must not
/// change a row twice. Plain inserts are all kept.
pub(super) fn steps<'a>(changes: impl IntoIterator<Item = EncodedChange<'a>>) -> Vec<PlanStep<'a>> {
    let mut steps: Vec<PlanStep<'a>> = Vec::new();
    // The step and row index of each key's last row.
    let mut last_rows: HashMap<(&str, &[u8]), (usize, usize)> = HashMap::new();
    // The first step after the last ordering barrier.
    let mut start = 0;
    // The keys of the last step, if it takes consecutive rows.
    let mut consecutive_keys: HashSet<&[u8]> = HashSet::new();
    let mut takes_more = false;
    for EncodedChange { statement, key, row, batching } in changes {
        if statement.action == StatementAction::Truncate {
            steps.push(PlanStep { statement, rows: Vec::new() });
            start = steps.len();
            last_rows.clear();
            continue;
        }
        let has_key = !key.is_empty();
        if batching != Batching::Free {
            let follows = batching == Batching::Consecutive && start == steps.len() && takes_more;
            let last = steps.last_mut().filter(|last| follows && ptr::eq(last.statement, statement));
            match last.filter(|_| !consecutive_keys.contains(key)) {
                Some(last) => last.rows.push(row),
                None => {
                    steps.push(PlanStep { statement, rows: vec![row] });
                    start = steps.len();
                    last_rows.clear();
                    consecutive_keys.clear();
                    takes_more = batching == Batching::Consecutive;
                }
            }
            if has_key {
                consecutive_keys.insert(key);
            }
            continue;
        }
        let key = (statement.table.as_str(), key);
        let previous = if has_key { last_rows.get(&key) } else { None };
        let first = match previous {
            Some((step, index)) if ptr::eq(steps[*step].statement, statement) => {
                if statement.action != StatementAction::Insert {
                    steps[*step].rows[*index] = row;
                    continue;
                }
                *step
            }
            Some((step, _)) => step + 1,
            None => start,
        };
        let open = (first..steps.len()).rev().find(|step| ptr::eq(steps[*step].statement, statement));
        let step = open.unwrap_or_else(|| {
            steps.push(PlanStep { statement, rows: Vec::new() });
            steps.len() - 1
        });
        steps[step].rows.push(row);
        if has_key {
            last_rows.insert(key, (step, steps[step].rows.len() - 1));
        }
    }
    steps
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// For each key, the index of the change that last set each of two columns.
    type Rows = BTreeMap<u8, [Option<usize>; 2]>;

    /// The statements are an upsert of both columns, one of the first, and a delete.
    fn apply(rows: &mut Rows, statements: &[Statement], change: &EncodedChange<'_>) {
        let key = change.key[0];
        let number = Some(change.row.start);
        if change.statement.action == StatementAction::Delete {
            rows.remove(&key);
        } else if ptr::eq(change.statement, &statements[0]) {
            rows.insert(key, [number; 2]);
        } else {
            rows.entry(key).or_default()[0] = number;
        }
    }

    /// All sequences of five changes of two rows.
    #[test]
    fn the_plan_is_equivalent_to_applying_records_in_order() {
        const CHANGES: usize = 5;
        let statements = [StatementAction::Upsert, StatementAction::Upsert, StatementAction::Delete]
            .map(Statement::of_action);
        let choices = statements.len() * 2;
        for sequence in 0..choices.pow(CHANGES.try_into().unwrap()) {
            let change = |place: usize| {
                let choice = sequence / choices.pow(place.try_into().unwrap()) % choices;
                let key: &[u8] = if choice % 2 == 0 { b"a" } else { b"b" };
                EncodedChange {
                    statement: &statements[choice / 2],
                    key,
                    row: place..place + 1,
                    batching: statements[choice / 2].batching,
                }
            };
            let changes: Vec<EncodedChange<'_>> = (0..CHANGES).map(change).collect();
            let mut expected = Rows::new();
            let mut rows = Rows::new();
            changes.iter().for_each(|change| apply(&mut expected, &statements, change));
            for step in steps(changes.iter().cloned()) {
                let planned = step.rows.iter().map(|row| &changes[row.start]);
                let mut keys: Vec<&[u8]> = planned.clone().map(|change| change.key).collect();
                keys.sort_unstable();
                keys.dedup();
                assert_eq!(keys.len(), step.rows.len(), "a statement changes a row once: {changes:?}");
                planned.for_each(|change| apply(&mut rows, &statements, change));
            }
            assert_eq!(rows, expected, "{changes:?}");
        }
    }

    #[test]
    fn copy_rows_are_grouped_but_never_cross_a_truncate() {
        let [copy, truncate] = [StatementAction::Copy, StatementAction::Truncate].map(Statement::of_action);
        let changes = [&copy, &copy, &truncate, &copy];
        let changes = changes.into_iter().map(|statement| EncodedChange {
            statement,
            key: b"",
            row: 0..1,
            batching: statement.batching,
        });
        let planned: Vec<(StatementAction, usize)> =
            steps(changes).iter().map(|step| (step.statement.action, step.rows.len())).collect();
        assert_eq!(
            planned,
            [(StatementAction::Copy, 2), (StatementAction::Truncate, 0), (StatementAction::Copy, 1)]
        );
    }
}
