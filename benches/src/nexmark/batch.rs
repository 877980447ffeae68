//! Computes the expected result of each query in batch, directly from the events.

use std::collections::{BTreeMap, HashMap};

use serde_json::{Value, json};

use super::events::{Bid, Event, Events, Person};
use super::outcome::Outcome;

pub(crate) const DAY_MS: i64 = 86_400_000;
const HOUR_MS: i64 = 3_600_000;
const SESSION_GAP_MS: i64 = 10_000;

pub(super) fn pass_through(events: Events) -> Outcome {
    let row = |(_, Bid { auction, bidder, price, extra, .. })| json!({ "AUCTION": auction, "BIDDER": bidder, "PRICE": price, "EXTRA": extra });
    events.bids().map(row).collect()
}

/// Converts dollars to euros.
fn converted(price: u64) -> f64 {
    price as f64 * 0.908
}

pub(super) fn other_currency(events: Events) -> Outcome {
    let row = |(_, Bid { auction, bidder, price, .. })| json!({ "AUCTION": auction, "BIDDER": bidder, "PRICE": converted(price) });
    events.bids().map(row).collect()
}

pub(super) fn few_auctions(events: Events) -> Outcome {
    let bids = events.bids().filter(|(_, bid)| bid.auction % 123 == 0);
    bids.map(|(_, bid)| json!({ "AUCTION": bid.auction, "PRICE": bid.price })).collect()
}

pub(super) fn sellers(events: Events) -> Outcome {
    let (mut people, mut auctions) = (HashMap::new(), Vec::new());
    for (_, event) in events.all() {
        match event {
            Event::Person(person) if ["OR", "ID", "CA"].contains(&person.state) => {
                people.insert(person.id, person);
            }
            Event::Auction(auction) if auction.category == 10 => auctions.push((auction.id, auction.seller)),
            _ => {}
        }
    }
    let row = |(auction, seller): (u64, u64)| {
        let person = people.get(&seller)?;
        let (name, city, state) = (&person.name, person.city, person.state);
        Some(json!({ "NAME": name, "CITY": city, "STATE": state, "AUCTION": auction }))
    };
    auctions.into_iter().filter_map(row).collect()
}

pub(super) fn sessions(events: Events) -> Outcome {
    // Per bidder: the time of the last bid and the number of bids in the open session.
    let (mut open, mut counts): (HashMap<u64, (i64, u64)>, Vec<u64>) = Default::default();
    for (time, bid) in events.bids() {
        let (last, count) = open.entry(bid.bidder).or_insert((time, 0));
        if time - *last > SESSION_GAP_MS {
            counts.push(std::mem::take(count));
        }
        (*last, *count) = (time, *count + 1);
    }
    counts.extend(open.into_values().map(|(_, count)| count));
    counts.into_iter().map(|count| json!({ "BIDS": count })).collect()
}

pub(super) fn calculation(events: Events) -> Outcome {
    let row = |(time, Bid { auction, bidder, price, extra, .. }): (i64, Bid)| {
        let part = match time / HOUR_MS % 24 {
            8..=18 => "day",
            7 | 19 => "other",
            _ => "night",
        };
        let letters = extra.matches('c').count();
        json!({ "AUCTION": auction, "BIDDER": bidder, "PRICE": converted(price), "PART": part, "LETTERS": letters })
    };
    let is_wanted = |(_, bid): &(i64, Bid)| (1_000_000.0..50_000_000.0).contains(&converted(bid.price));
    events.bids().filter(is_wanted).map(row).collect()
}

/// Price statistics of a group.
#[derive(Default)]
struct Prices {
    low: u64,
    middle: u64,
    high: u64,
    total: u64,
    least: Option<u64>,
    most: u64,
}

impl Prices {
    fn add(&mut self, price: u64) {
        match price {
            0..10_000 => self.low += 1,
            10_000..1_000_000 => self.middle += 1,
            _ => self.high += 1,
        }
        self.total += price;
        self.least = Some(self.least.map_or(price, |least| least.min(price)));
        self.most = self.most.max(price);
    }

    fn bids(&self) -> u64 {
        self.low + self.middle + self.high
    }

    fn row(&self) -> Value {
        json!({ "BIDS": self.bids(), "LOW": self.low, "MIDDLE": self.middle, "HIGH": self.high })
    }
}

fn grouped<K: Ord>(events: Events, key: impl Fn(i64, &Bid) -> K) -> BTreeMap<K, Prices> {
    let mut groups: BTreeMap<K, Prices> = BTreeMap::new();
    for (time, bid) in events.bids() {
        groups.entry(key(time, &bid)).or_default().add(bid.price);
    }
    groups
}

pub(super) fn days(events: Events) -> Outcome {
    grouped(events, |time, _| time / DAY_MS).values().map(Prices::row).collect()
}

pub(super) fn channels(events: Events) -> Outcome {
    grouped(events, |time, bid| (bid.channel.clone(), time / DAY_MS)).values().map(Prices::row).collect()
}

pub(super) fn auctions(events: Events) -> Outcome {
    let groups = grouped(events, |time, bid| (bid.auction, time / DAY_MS));
    let row = |prices: &Prices| {
        let mut row = prices.row();
        row["LEAST"] = prices.least.into();
        row["MOST"] = prices.most.into();
        row["MEAN"] = (prices.total as f64 / prices.bids() as f64).into();
        row["TOTAL"] = prices.total.into();
        row
    };
    groups.values().map(row).collect()
}

pub(super) fn last_bids(events: Events) -> Outcome {
    let bids = events.bids().map(|(_, bid)| ((bid.bidder, bid.auction), (bid.price, bid.channel)));
    let last: HashMap<_, _> = bids.collect();
    last.into_values().map(|(price, channel)| json!({ "PRICE": price, "CHANNEL": channel })).collect()
}

pub(super) fn bids_with_auctions(events: Events) -> Outcome {
    let auctions = events.all().filter_map(|(_, event)| match event {
        Event::Auction(auction) if auction.category == 10 => Some((auction.id, auction)),
        _ => None,
    });
    let auctions: HashMap<_, _> = auctions.collect();
    let row = |(_, bid): (i64, Bid)| {
        let auction = auctions.get(&bid.auction)?;
        let (item, seller) = (&auction.item, auction.seller);
        Some(json!({ "BIDDER": bid.bidder, "PRICE": bid.price, "ITEM": item, "SELLER": seller }))
    };
    events.bids().filter_map(row).collect()
}

pub(super) fn numbers_of_channels(events: Events) -> Outcome {
    let row = |(_, Bid { auction, bidder, price, channel, url, .. }): (i64, Bid)| {
        let known = ["Apple", "Google", "Facebook", "Baidu"].iter().position(|name| *name == channel);
        let number = match known {
            Some(number) => number.to_string(),
            None => url.split_once("channel_id=")?.1.to_owned(),
        };
        Some(json!({ "AUCTION": auction, "BIDDER": bidder, "PRICE": price, "CHANNEL": number }))
    };
    events.bids().filter_map(row).collect()
}

pub(super) fn folders(events: Events) -> Outcome {
    let row = |(_, Bid { auction, bidder, price, url, .. }): (i64, Bid)| {
        let parts: Vec<&str> = url.split('/').collect();
        let [dir1, dir2, dir3] = [3, 4, 5].map(|place| parts[place]);
        json!({ "AUCTION": auction, "BIDDER": bidder, "PRICE": price, "DIR1": dir1, "DIR2": dir2, "DIR3": dir3 })
    };
    events.bids().map(row).collect()
}

fn people(events: Events) -> HashMap<u64, Person> {
    let people = events.all().filter_map(|(_, event)| match event {
        Event::Person(person) => Some((person.id, person)),
        _ => None,
    });
    people.collect()
}

pub(super) fn bids_with_bidders(events: Events) -> Outcome {
    let people = people(events);
    let row = |(_, Bid { auction, bidder, price, channel, url, extra }): (i64, Bid)| {
        let Person { city, state, .. } = people.get(&bidder)?;
        Some(json!({
            "AUCTION": auction, "PRICE": price, "CHANNEL": channel, "URL": url, "EXTRA": extra, "CITY": city, "STATE": state
        }))
    };
    events.bids().filter_map(row).collect()
}

pub(super) fn cities(events: Events) -> Outcome {
    let people = people(events);
    let mut counts: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    for (_, bid) in events.bids().filter(|(_, bid)| bid.price >= 400) {
        if let Some(bidder) = people.get(&bid.bidder) {
            *counts.entry((bidder.state, bidder.city)).or_default() += 1;
        }
    }
    counts.into_values().map(|bids| json!({ "BIDS": bids })).collect()
}
