//! `COUNT_DISTINCT`: a HyperLogLog estimate, typically within 1% of the true count.
//!
//! The state is the registers, each holding the highest rank seen. While few are in use, only those are
//! stored, sorted by index:
//!
//! ```text
//! sparse:  register (2 bytes, big-endian)  rank (1 byte)  ..      dense:  rank (1 byte) x 16384
//! ```

use std::sync::Arc;

use tidemill_sql_core::schema::SqlType;
use tidemill_sql_core::value::Value;

use super::signature::{ANY, Aggregate, AggregateFunction, Undo, UpdateResult, each};
use crate::functions::Outcome;

pub(super) const COUNT_DISTINCT: AggregateFunction = AggregateFunction {
    name: "COUNT_DISTINCT",
    description: "Estimates the number of distinct values in a column",
    overloads: &each([&[ANY]], 0, |_, _, _| Ok(Box::new(CountDistinct))),
};

const INDEX_BITS: u32 = 14;
const REGISTERS: usize = 1 << INDEX_BITS;
const ENTRY_BYTES: usize = 3;
/// Above this many entries, the state switches to the dense form, which is faster to update.
const MAX_ENTRIES: usize = REGISTERS / 8;

struct CountDistinct;

/// Appends a canonical encoding: two values of a type have equal bytes exactly if they are equal.
fn write(value: &Value, bytes: &mut Vec<u8>) {
    let mut write_text = |text: &[u8]| {
        bytes.extend(text.len().to_be_bytes());
        bytes.extend(text);
    };
    match value {
        Value::Null => bytes.push(0),
        Value::Boolean(value) => bytes.push(1 + u8::from(*value)),
        Value::Integer(value) | Value::Time(value) | Value::Date(value) => bytes.extend(value.to_be_bytes()),
        Value::Bigint(value) | Value::Timestamp(value) => bytes.extend(value.to_be_bytes()),
        Value::Double(value) => bytes.extend(value.to_be_bytes()),
        // All values of a column have the same scale.
        Value::Decimal(value) => bytes.extend(value.unscaled().to_be_bytes()),
        Value::String(value) => write_text(value.as_bytes()),
        Value::Bytes(value) => write_text(value),
        Value::Array(_) | Value::Struct(_) => {
            let values = value.elements();
            bytes.extend(values.len().to_be_bytes());
            values.iter().for_each(|value| write(value, bytes));
        }
        Value::Map(entries) => {
            let entry = |(key, value): &(Value, Value)| {
                let mut entry = Vec::new();
                write(key, &mut entry);
                write(value, &mut entry);
                entry
            };
            let mut entries: Vec<Vec<u8>> = entries.iter().map(entry).collect();
            entries.sort_unstable();
            entries.iter().for_each(|entry| write_text(entry));
        }
    }
}

/// Returns the register of a value and its rank, which is the number of trailing zeros in the remaining hash
/// bits plus one.
fn place(value: &Value) -> (u16, u8) {
    let mut bytes = Vec::new();
    write(value, &mut bytes);
    let hash =
        murmur3::murmur3_x64_128(&mut bytes.as_slice(), 0).expect("reading a slice cannot fail") as u64;
    let register = hash & (REGISTERS as u64 - 1);
    (register as u16, ((hash >> INDEX_BITS).trailing_zeros().min(64 - INDEX_BITS) + 1) as u8)
}

/// Raises a register to a rank, if it is lower.
fn raise(registers: &mut Arc<[u8]>, register: u16, rank: u8) {
    let name = register.to_be_bytes();
    let (few, _) = registers.as_chunks::<ENTRY_BYTES>();
    let place = if registers.len() == REGISTERS {
        Ok(usize::from(register))
    } else {
        few.binary_search_by_key(&name, |[high, low, _]| [*high, *low]).map(|entry| entry * ENTRY_BYTES + 2)
    };
    match place {
        Ok(place) if registers[place] < rank => Arc::make_mut(registers)[place] = rank,
        Ok(_) => {}
        Err(entry) => {
            let mut few = few.to_vec();
            few.insert(entry, [name[0], name[1], rank]);
            *registers = if few.len() > MAX_ENTRIES { all(&few).into() } else { few.as_flattened().into() };
        }
    }
}

fn all(few: &[[u8; ENTRY_BYTES]]) -> Vec<u8> {
    let mut registers = vec![0; REGISTERS];
    for [high, low, rank] in few {
        registers[usize::from(u16::from_be_bytes([*high, *low]))] = *rank;
    }
    registers
}

fn estimate(registers: &[u8]) -> i64 {
    const COUNT: f64 = REGISTERS as f64;
    let (first, step) = if registers.len() == REGISTERS { (0, 1) } else { (2, ENTRY_BYTES) };
    let used = registers.iter().skip(first).step_by(step).filter(|rank| **rank > 0);
    let (used, sum) =
        used.fold((0.0, 0.0), |(used, sum), rank| (used + 1.0, sum + 0.5_f64.powi(i32::from(*rank))));
    let unused = COUNT - used;
    let estimate = 0.7213 / (1.0 + 1.079 / COUNT) * COUNT * COUNT / (sum + unused);
    // For small cardinalities, linear counting of the empty registers is more accurate.
    let is_small = estimate <= 2.5 * COUNT && unused > 0.0;
    (if is_small { COUNT * (COUNT / unused).ln() } else { estimate }).round() as i64
}

impl Aggregate for CountDistinct {
    fn state_type(&self) -> SqlType {
        SqlType::Bytes
    }

    fn result_type(&self) -> SqlType {
        SqlType::Bigint
    }

    fn initial(&self) -> Value {
        Value::Bytes(Arc::default())
    }

    fn add(&self, state: &mut Value, columns: &[Value]) -> UpdateResult {
        if let (Value::Bytes(registers), false) = (state, columns[0].is_null()) {
            let (register, rank) = place(&columns[0]);
            raise(registers, register, rank);
        }
        Ok(())
    }

    fn undo(&self) -> Option<&dyn Undo> {
        None
    }

    fn merge(&self, mut left: Value, right: Value) -> Outcome {
        if let (Value::Bytes(left), Value::Bytes(right)) = (&mut left, &right) {
            if right.len() == REGISTERS {
                let used = (0..).zip(right.iter()).filter(|(_, rank)| **rank > 0);
                used.for_each(|(register, rank)| raise(left, register, *rank));
            } else {
                for [high, low, rank] in right.as_chunks::<ENTRY_BYTES>().0 {
                    raise(left, u16::from_be_bytes([*high, *low]), *rank);
                }
            }
        }
        Ok(left)
    }

    fn merges_exactly(&self) -> bool {
        true
    }

    fn result(&self, state: &Value) -> Outcome {
        Ok(Value::Bigint(if let Value::Bytes(registers) = state { estimate(registers) } else { 0 }))
    }
}
