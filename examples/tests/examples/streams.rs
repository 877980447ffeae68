//! Runs the smaller topologies on the test driver, with inputs small enough to verify by inspection.

use anyhow::Result;
use tidemill_examples::{fraud, page_views, payments, words};
use tidemill_streams::TopologyTestDriver;
use tidemill_streams::serde::{i64, nullable, session_windowed, string, time_windowed};

fn owned(text: &str) -> String {
    text.to_owned()
}

#[test]
fn words_are_split_at_any_punctuation() -> Result<()> {
    let driver = TopologyTestDriver::new(&words::topology()?)?;
    let lines = driver.input_topic(words::LINES, nullable(string()), string());
    lines.pipe(None, owned("The tide, the mill."), 0)?;
    lines.pipe(None, owned("The tide"), 0)?;
    let counts = driver.output_topic(words::COUNTS, string(), i64()).read_key_values()?;
    let last = |word: &str| counts.iter().rfind(|(other, _)| other == word).map(|(_, count)| *count);
    assert_eq!(["the", "tide", "mill", ""].map(last), [Some(3), Some(2), Some(1), None]);
    Ok(())
}

#[test]
fn views_count_for_the_region_where_the_user_lives_now() -> Result<()> {
    let driver = TopologyTestDriver::new(&page_views::topology()?)?;
    let views = driver.input_topic(page_views::VIEWS, string(), string());
    let regions = driver.input_topic(page_views::REGIONS, string(), string());
    regions.pipe(owned("ann"), owned("north"), 0)?;
    for (user, time_ms) in [("ann", 1_000), ("ann", 2_000), ("bob", 3_000)] {
        views.pipe(owned(user), owned("/"), time_ms)?;
    }
    regions.pipe(owned("ann"), owned("south"), 4_000)?;
    views.pipe(owned("ann"), owned("/"), 61_000)?;
    let key = time_windowed(string(), page_views::WINDOW_SIZE);
    let counts = driver.output_topic(page_views::VIEWS_BY_REGION, key, i64()).read_key_values()?;
    let counts: Vec<(String, i64)> =
        counts.into_iter().map(|(key, count)| (key.to_string(), count)).collect();
    let expected = [
        ("[north@0/60000]", 1),
        ("[north@0/60000]", 2),
        ("[unknown@0/60000]", 1),
        ("[south@60000/120000]", 1),
    ];
    assert_eq!(counts, expected.map(|(key, count)| (owned(key), count)));
    Ok(())
}

#[test]
fn frequent_card_use_raises_one_alarm_when_the_session_closes() -> Result<()> {
    let driver = TopologyTestDriver::new(&fraud::topology()?)?;
    let payments = driver.input_topic(fraud::PAYMENTS, string(), i64());
    let alarms = driver.output_topic(fraud::ALARMS, session_windowed(string()), i64());
    for payment in 0..fraud::TOO_MANY {
        payments.pipe(owned("stolen"), 99, payment * 30_000)?;
    }
    payments.pipe(owned("honest"), 99, 120_000)?;
    assert_eq!(alarms.read_values()?, [] as [i64; 0]);
    payments.pipe(owned("another"), 99, 1_000_000)?;
    let raised = alarms.read_key_values()?;
    let raised: Vec<(String, i64)> =
        raised.into_iter().map(|(key, count)| (key.to_string(), count)).collect();
    assert_eq!(raised, [(owned("[stolen@0/120000]"), 5)]);
    Ok(())
}

#[test]
fn paid_orders_are_shipped_and_unpaid_orders_get_a_reminder() -> Result<()> {
    const MINUTE: i64 = 60_000;
    let driver = TopologyTestDriver::new(&payments::topology()?)?;
    let orders = driver.input_topic(payments::ORDERS, string(), string());
    let paid = driver.input_topic(payments::PAYMENTS, string(), string());
    let read = |topic| driver.output_topic(topic, string(), string()).read_key_values();
    orders.pipe(owned("1"), owned("apples"), 0)?;
    orders.pipe(owned("2"), owned("pears"), MINUTE)?;
    paid.pipe(owned("1"), owned("card"), 50 * MINUTE)?;
    assert_eq!(read(payments::SHIPMENTS)?, [(owned("1"), owned("apples, paid by card"))]);
    assert_eq!(read(payments::REMINDERS)?, []);
    // An hour and the grace after the second order.
    orders.pipe(owned("3"), owned("plums"), 67 * MINUTE)?;
    assert_eq!(read(payments::REMINDERS)?, [(owned("2"), owned("pears"))]);
    // This payment is late but within the grace.
    paid.pipe(owned("3"), owned("cash"), 63 * MINUTE)?;
    assert_eq!(read(payments::SHIPMENTS)?, [(owned("3"), owned("plums, paid by cash"))]);
    Ok(())
}
