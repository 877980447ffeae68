//! Generates Nexmark events and writes them to topics. As in Nexmark's generator, every 50 events contain one
//! person, three auctions and 46 bids, with the same distributions of IDs, prices and sizes. An event depends
//! only on its sequence number, and is a JSON object tagged with its type: `{"bid":{"auction":17,..}}`.

use std::ops::Range;

use serde::Serialize;
use tidemill_client::{BlockingProducer, Producer, ProducerConfig, RunRecord, TopicPartition};
use tidemill_environment::{Random, SeededRandom};

use crate::workload::properties;

const EVENTS_PER_MS: u64 = 10;
const EVENTS_OF_ROUND: u64 = 50;
const AUCTIONS_OF_ROUND: u64 = 3;
/// Bids refer to this many most recent auctions and persons.
const ACTIVE_AUCTIONS: u64 = 101;
const ACTIVE_PERSONS: u64 = 1_000;
/// Events may refer to IDs up to this far ahead of the latest one.
const LEAD: u64 = 10;
/// One ID in this many is a hot key.
const POPULAR: u64 = 100;
const CHANNELS: u64 = 10_000;
const STATES: [&str; 6] = ["AZ", "CA", "ID", "OR", "WA", "WY"];
const CITIES: [&str; 5] = ["Phoenix", "San Francisco", "Boise", "Portland", "Seattle"];
const KNOWN: [&str; 4] = ["Google", "Facebook", "Baidu", "Apple"];

#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Event {
    Person(Person),
    Auction(Auction),
    Bid(Bid),
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct Person {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) city: &'static str,
    pub(super) state: &'static str,
    pub(super) extra: String,
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct Auction {
    pub(super) id: u64,
    pub(super) item: String,
    pub(super) reserve: u64,
    pub(super) seller: u64,
    pub(super) category: u64,
    pub(super) extra: String,
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct Bid {
    pub(super) auction: u64,
    pub(super) bidder: u64,
    pub(super) price: u64,
    pub(super) channel: String,
    pub(super) url: String,
    pub(super) extra: String,
}

/// The first `count` events of a simulated auction site.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Events {
    /// Milliseconds since the Unix epoch.
    pub(crate) begin_ms: i64,
    pub(crate) count: u64,
}

impl Events {
    /// Returns all events with their times.
    pub(super) fn all(self) -> impl Iterator<Item = (i64, Event)> {
        self.within(0..self.count)
    }

    fn within(self, numbers: Range<u64>) -> impl Iterator<Item = (i64, Event)> {
        let time =
            move |number: u64| self.begin_ms + i64::try_from(number / EVENTS_PER_MS).unwrap_or(i64::MAX);
        numbers.map(move |number| (time(number), event(number)))
    }

    /// Returns the bids with their times.
    pub(super) fn bids(self) -> impl Iterator<Item = (i64, Bid)> {
        self.all()
            .filter_map(|(time, event)| if let Event::Bid(bid) = event { Some((time, bid)) } else { None })
    }

    /// Returns the sequence numbers of the bids.
    pub(crate) fn numbers_of_bids(self) -> impl Iterator<Item = u64> {
        (0..self.count).filter(|number| number % EVENTS_OF_ROUND > AUCTIONS_OF_ROUND)
    }

    /// Returns the prices of the bids.
    pub(crate) fn prices(self) -> impl Iterator<Item = u64> {
        self.bids().map(|(_, bid)| bid.price)
    }
}

fn letters(length: usize, random: &mut SeededRandom) -> String {
    const LETTERS: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyzabc ae";
    // Each random number supplies twelve letters.
    let twelve = std::iter::repeat_with(|| random.next_u64());
    let places = twelve.flat_map(|bits| (0..12).map(move |place| (bits >> (5 * place)) as usize % 32));
    places.take(length).map(|place| char::from(LETTERS[place])).collect()
}

fn one_of(texts: &[&'static str], random: &mut SeededRandom) -> &'static str {
    texts[random.below(texts.len() as u64) as usize]
}

/// Returns the latest hot ID up to `last` or, in one of `ratio` cases, one of the last `active` IDs or an
/// upcoming one.
fn one_up_to(last: u64, active: u64, ratio: u64, random: &mut SeededRandom) -> u64 {
    if random.below(ratio) > 0 {
        return last - last % POPULAR;
    }
    let first = (last + 1).saturating_sub(active);
    first + random.below(last + 1 - first + LEAD)
}

/// Returns a log-uniform price from 100 to 100 million.
fn price(random: &mut SeededRandom) -> u64 {
    let exponent = random.below(1 << 32) as f64 / 2_f64.powi(32) * 6.0;
    (10_f64.powf(exponent) * 100.0).round() as u64
}

fn event(number: u64) -> Event {
    let mut random = SeededRandom::new(number);
    let random = &mut random;
    let (round, place) = (number / EVENTS_OF_ROUND, number % EVENTS_OF_ROUND);
    match place {
        0 => Event::Person(Person {
            id: round,
            name: letters(12, random),
            city: one_of(&CITIES, random),
            state: one_of(&STATES, random),
            extra: letters(130, random),
        }),
        1..=AUCTIONS_OF_ROUND => Event::Auction(Auction {
            id: round * AUCTIONS_OF_ROUND + place - 1,
            item: letters(11, random),
            reserve: price(random),
            seller: one_up_to(round, ACTIVE_PERSONS, 4, random),
            category: 10 + random.below(5),
            extra: letters(440, random),
        }),
        _ => Event::Bid(bid(round, random)),
    }
}

fn bid(round: u64, random: &mut SeededRandom) -> Bid {
    let known = random.below(2) == 0;
    let number = random.below(CHANNELS);
    let channel = if known { one_of(&KNOWN, random).to_owned() } else { format!("channel-{number}") };
    let folders = [(); 3].map(|()| letters(5, random).replace(' ', "_"));
    // One in ten channels has no ID.
    let has_number = !known && !number.is_multiple_of(10);
    let suffix = if has_number { format!("&channel_id={number}") } else { String::new() };
    Bid {
        auction: one_up_to((round + 1) * AUCTIONS_OF_ROUND - 1, ACTIVE_AUCTIONS, 2, random),
        bidder: one_up_to(round, ACTIVE_PERSONS, 4, random),
        price: price(random),
        channel,
        url: format!("https://www.nexmark.com/{}/item.htm?query=1{suffix}", folders.join("/")),
        extra: letters(68, random),
    }
}

/// Writes events to partition 0 of a topic.
pub(crate) struct Writer {
    producer: BlockingProducer,
    partition: TopicPartition,
}

impl Writer {
    pub(crate) fn connect(address: &str, topic: &str) -> anyhow::Result<Self> {
        let properties = properties(&[("bootstrap.servers", address), ("linger.ms", "5")]);
        let producer = Producer::connect(ProducerConfig::from_properties(&properties)?)?.blocking();
        Ok(Self { producer, partition: TopicPartition::new(topic, 0) })
    }

    /// Writes and flushes the events in `numbers`. Returns the total size of their values in bytes.
    pub(crate) fn write(&self, events: Events, numbers: Range<u64>) -> anyhow::Result<u64> {
        let mut bytes = 0;
        for (time, event) in events.within(numbers) {
            bytes += self.send(None, &event, time)?;
        }
        self.producer.flush()?;
        Ok(bytes)
    }

    pub(crate) fn flush(&self) -> anyhow::Result<()> {
        Ok(self.producer.flush()?)
    }

    /// Sends a record and returns the size of its value in bytes.
    pub(crate) fn send(&self, key: Option<u64>, value: &impl Serialize, time: i64) -> anyhow::Result<u64> {
        let (key, value) = (key.map(u64::to_be_bytes), serde_json::to_vec(value)?);
        let key = key.as_ref().map(|key| &key[..]);
        let record = RunRecord { key, value: Some(&value), timestamp: Some(time), ..RunRecord::default() };
        // The later flush reports any failure and does not linger.
        drop(self.producer.send_run(&self.partition, &[record])?);
        Ok(value.len() as u64)
    }
}

/// Writes all events to partition 0 of a topic. Returns the total size of their values in bytes.
pub(crate) fn produce(address: &str, topic: &str, events: Events) -> anyhow::Result<u64> {
    Writer::connect(address, topic)?.write(events, 0..events.count)
}

/// Writes bids, keyed by bidder, and people, keyed by ID, to partition 0 of separate topics. Returns the
/// total size of the bid values in bytes.
pub(crate) fn produce_by_person(
    address: &str,
    [bids, people]: [&str; 2],
    events: Events,
) -> anyhow::Result<u64> {
    let (bids, people) = (Writer::connect(address, bids)?, Writer::connect(address, people)?);
    // Timestamp the people before the first bid, so that every join finds its table row.
    let before = events.begin_ms - 1;
    let mut bytes = 0;
    for (time, event) in events.all() {
        bytes += match event {
            Event::Bid(bid) => bids.send(Some(bid.bidder), &bid, time)?,
            Event::Person(person) => {
                people.send(Some(person.id), &person, before)?;
                0
            }
            Event::Auction(_) => 0,
        };
    }
    bids.producer.flush()?;
    people.producer.flush()?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_fifty_events_is_a_person_and_three_are_auctions() {
        let events = Events { begin_ms: 1_000, count: 5_000 };
        let count = |of: fn(&Event) -> bool| events.all().filter(|(_, event)| of(event)).count();
        assert_eq!(count(|event| matches!(event, Event::Person(_))), 100);
        assert_eq!(count(|event| matches!(event, Event::Auction(_))), 300);
        assert_eq!(events.all().last().map(|(time, _)| time), Some(1_499));
        let bids = (0_u64..).zip(events.all()).filter(|(_, (_, event))| matches!(event, Event::Bid(_)));
        assert!(events.numbers_of_bids().eq(bids.map(|(number, _)| number)));
        let is_near = |(_, bid): (i64, Bid)| bid.auction < 300 + LEAD && bid.bidder < 100 + LEAD;
        assert!(events.bids().all(is_near));
    }

    #[test]
    fn half_of_the_bids_are_on_popular_auctions_and_prices_have_all_magnitudes() {
        let events = Events { begin_ms: 0, count: 50_000 };
        let share = |holds: fn(&Bid) -> bool| {
            events.bids().filter(|(_, bid)| holds(bid)).count() as f64 / events.bids().count() as f64
        };
        assert!((0.48..0.54).contains(&share(|bid| bid.auction % POPULAR == 0)));
        assert!((0.31..0.36).contains(&share(|bid| bid.price < 10_000)));
        assert!((0.31..0.36).contains(&share(|bid| bid.price >= 1_000_000)));
        assert!((0.47..0.53).contains(&share(|bid| bid.channel.starts_with("channel-"))));
    }
}
