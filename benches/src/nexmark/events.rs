//! Generates Nexmark events. As in Nexmark's generator, every 50 events contain one person, three auctions and 46 bids, with
//! the same distributions of IDs, prices and sizes. An event depends only on its sequence number. Events are a millisecond
//! apart, so their times break all ties.

use std::ops::Range;

use serde::Serialize;
use tidemill_environment::{Random, SeededRandom};

use crate::clock;

/// Age of the first event. All events are within the topics' retention.
const AGE_MS: i64 = 12 * 3_600_000;
/// An auction lasts up to twice the time in which [`ACTIVE_AUCTIONS`] others begin.
const MAX_AUCTION_MS: u64 = 2 * ACTIVE_AUCTIONS * EVENTS_OF_ROUND / AUCTIONS_OF_ROUND;
pub(super) const END_ID: i64 = -1;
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

#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct Person {
    id: i64,
    name: String,
    city: &'static str,
    state: &'static str,
    ts: i64,
    extra: String,
}

#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct Auction {
    id: i64,
    item: String,
    description: String,
    initial_bid: u64,
    reserve: u64,
    ts: i64,
    expires: i64,
    seller: i64,
    category: u64,
    extra: String,
}

#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Bid {
    auction: i64,
    bidder: i64,
    pub(crate) price: u64,
    channel: String,
    url: String,
    pub(crate) ts: i64,
    extra: String,
}

/// The first `count` events of a simulated auction site.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Events {
    /// Milliseconds since the Unix epoch.
    pub(super) begin_ms: i64,
    count: u64,
}

impl Events {
    pub(crate) fn new(count: u64) -> Self {
        Self { begin_ms: clock::since_epoch().as_secs().cast_signed() * 1_000 - AGE_MS, count }
    }

    pub(super) fn end_ms(self) -> i64 {
        self.begin_ms + self.count.cast_signed()
    }

    /// Makes the events at some places of each round from their round, place, time and random numbers.
    fn at<E>(
        self,
        places: Range<u64>,
        make: fn(u64, u64, i64, &mut SeededRandom) -> E,
    ) -> impl Iterator<Item = E> {
        (0..self.count).filter(move |number| places.contains(&(number % EVENTS_OF_ROUND))).map(
            move |number| {
                let time = self.begin_ms + number.cast_signed();
                make(number / EVENTS_OF_ROUND, number % EVENTS_OF_ROUND, time, &mut SeededRandom::new(number))
            },
        )
    }

    pub(super) fn persons(self) -> impl Iterator<Item = Person> {
        self.at(0..1, |round, _, ts, random| Person {
            id: round.cast_signed(),
            name: letters(12, random),
            city: one_of(&CITIES, random),
            state: one_of(&STATES, random),
            ts,
            extra: letters(130, random),
        })
    }

    pub(super) fn auctions(self) -> impl Iterator<Item = Auction> {
        self.at(1..1 + AUCTIONS_OF_ROUND, |round, place, ts, random| Auction {
            id: (round * AUCTIONS_OF_ROUND + place - 1).cast_signed(),
            item: letters(11, random),
            description: letters(50, random),
            initial_bid: price(random),
            reserve: price(random),
            ts,
            expires: ts + 1 + random.below(MAX_AUCTION_MS).cast_signed(),
            seller: one_up_to(round, ACTIVE_PERSONS, 4, random),
            category: 10 + random.below(5),
            extra: letters(390, random),
        })
    }

    pub(crate) fn bids(self) -> impl Iterator<Item = Bid> {
        self.at(1 + AUCTIONS_OF_ROUND..EVENTS_OF_ROUND, |round, _, ts, random| bid(round, ts, random))
    }
}

/// An event of any type.
pub(crate) trait Event: Serialize {
    fn time_ms(&self) -> i64;

    /// Returns the event that ends a partition. It advances the watermark past all windows, and its ids are [`END_ID`].
    fn end(ts: i64) -> Self;
}

impl Event for Person {
    fn time_ms(&self) -> i64 {
        self.ts
    }

    fn end(ts: i64) -> Self {
        Self { id: END_ID, ts, ..Self::default() }
    }
}

impl Event for Auction {
    fn time_ms(&self) -> i64 {
        self.ts
    }

    fn end(ts: i64) -> Self {
        Self { id: END_ID, seller: END_ID, ts, ..Self::default() }
    }
}

impl Event for Bid {
    fn time_ms(&self) -> i64 {
        self.ts
    }

    fn end(ts: i64) -> Self {
        Self { auction: END_ID, bidder: END_ID, ts, ..Self::default() }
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
fn one_up_to(last: u64, active: u64, ratio: u64, random: &mut SeededRandom) -> i64 {
    if random.below(ratio) > 0 {
        return (last - last % POPULAR).cast_signed();
    }
    let first = (last + 1).saturating_sub(active);
    (first + random.below(last + 1 - first + LEAD)).cast_signed()
}

/// Returns a log-uniform price from 100 to 100 million.
fn price(random: &mut SeededRandom) -> u64 {
    let exponent = random.below(1 << 32) as f64 / 2_f64.powi(32) * 6.0;
    (10_f64.powf(exponent) * 100.0).round() as u64
}

fn bid(round: u64, ts: i64, random: &mut SeededRandom) -> Bid {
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
        ts,
        extra: letters(68, random),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_fifty_events_is_a_person_and_three_are_auctions() {
        let events = Events { begin_ms: 1_000, count: 5_000 };
        assert_eq!(
            [events.persons().count(), events.auctions().count(), events.bids().count()],
            [100, 300, 4_600]
        );
        assert_eq!(events.bids().last().map(|bid| bid.ts), Some(5_999));
        assert!(events.bids().all(|bid| bid.auction < 310 && bid.bidder < 110));
    }

    #[test]
    fn half_of_the_bids_are_on_popular_auctions_and_prices_have_all_magnitudes() {
        let events = Events { begin_ms: 0, count: 50_000 };
        let share = |holds: fn(&Bid) -> bool| {
            events.bids().filter(holds).count() as f64 / events.bids().count() as f64
        };
        assert!((0.48..0.54).contains(&share(|bid| bid.auction % 100 == 0)));
        assert!((0.31..0.36).contains(&share(|bid| bid.price < 10_000)));
        assert!((0.31..0.36).contains(&share(|bid| bid.price >= 1_000_000)));
        assert!((0.47..0.53).contains(&share(|bid| bid.channel.starts_with("channel-"))));
    }
}
