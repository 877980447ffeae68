//! Reproduces the order in which Kafka Streams' `describe` prints nodes and stores.
//!
//! A Java `HashSet` iterates over names by hash bucket. The neighbours of a node are sorted by subtree size,
//! largest first, then by name; but Java sorts them while the sizes are still growing, so the order depends
//! on the insertion order. Both are emulated here so that `describe` prints identical text.

use super::node::Node;

/// The initial capacity and load factor of a Java `HashMap`.
const FIRST_CAPACITY: usize = 16;
const MAX_LOAD: (usize, usize) = (3, 4);

/// Sorts `items`, given in insertion order, into the iteration order of a `HashSet` of their names.
pub(super) fn sort_by_bucket<'a, T>(items: &mut [T], name: impl Fn(&T) -> &'a str) {
    let mut capacity = FIRST_CAPACITY;
    while items.len() * MAX_LOAD.1 > capacity * MAX_LOAD.0 {
        capacity *= 2;
    }
    items.sort_by_key(|item| {
        let hash = string_hash(name(item));
        (hash ^ (hash >> 16)) as usize & (capacity - 1)
    });
}

/// Java's `String.hashCode`.
fn string_hash(text: &str) -> u32 {
    text.encode_utf16().fold(0_u32, |hash, unit| hash.wrapping_mul(31).wrapping_add(u32::from(unit)))
}

/// The neighbours of each node, in printing order.
pub(super) struct Neighbours {
    pub(super) children: Vec<Vec<usize>>,
    pub(super) parents: Vec<Vec<usize>>,
    /// The subtree size of each node, including itself and counting a node once per path.
    sizes: Vec<u32>,
}

impl Neighbours {
    /// Connects the nodes of the given sub-topologies in the order in which Java does.
    pub(super) fn new<'a>(nodes: &[Node], groups: impl Iterator<Item = &'a [usize]>) -> Self {
        let mut neighbours = Self {
            children: vec![Vec::new(); nodes.len()],
            parents: vec![Vec::new(); nodes.len()],
            sizes: vec![1; nodes.len()],
        };
        for group in groups {
            let mut group = group.to_vec();
            sort_by_bucket(&mut group, |node| &nodes[*node].name);
            for node in group {
                for parent in &nodes[node].parents {
                    neighbours.connect(nodes, *parent, node);
                }
            }
        }
        neighbours
    }

    /// Sorts nodes by the size of the trees below them, largest first, then by name.
    pub(super) fn sort(&self, nodes: &[Node], positions: &mut [usize]) {
        positions.sort_by(|one, other| self.compare(nodes, *one, *other));
    }

    fn compare(&self, nodes: &[Node], one: usize, other: usize) -> std::cmp::Ordering {
        self.sizes[other].cmp(&self.sizes[one]).then_with(|| nodes[one].name.cmp(&nodes[other].name))
    }

    fn connect(&mut self, nodes: &[Node], parent: usize, child: usize) {
        let place = self.place(nodes, &self.parents[child], parent);
        self.parents[child].insert(place, parent);
        let place = self.place(nodes, &self.children[parent], child);
        self.children[parent].insert(place, child);
        self.grow(parent, self.sizes[child]);
    }

    fn place(&self, nodes: &[Node], present: &[usize], added: usize) -> usize {
        present.iter().take_while(|other| self.compare(nodes, **other, added).is_lt()).count()
    }

    /// Adds to the size of a node and, once per path, to the sizes of its ancestors connected so far.
    fn grow(&mut self, node: usize, by: u32) {
        // Parents have smaller positions than their children, so that each node is complete when it is reached.
        let mut growth = vec![0_u32; node + 1];
        growth[node] = by;
        for position in (0..=node).rev() {
            let by = growth[position];
            if by > 0 {
                self.sizes[position] = self.sizes[position].wrapping_add(by);
                for parent in &self.parents[position] {
                    growth[*parent] = growth[*parent].wrapping_add(by);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_come_in_the_order_of_a_java_hash_set() {
        // Two of them have the same hash and keep their insertion order.
        let mut names = ["b", "BB", "a", "Aa"];
        sort_by_bucket(&mut names, |name| *name);
        assert_eq!(names, ["BB", "Aa", "a", "b"]);
        assert_eq!(string_hash("Aa"), 2112);
    }
}
