//! Deep values on a small stack.

use super::super::depth::{LEVELS_MAX, on_drop_stack, on_large_stack};
use super::*;

values! {
    struct Chain(Option<Box<Chain>>);
    struct Trie { below: BTreeMap<char, Trie> }
    enum Tree { Leaf, Not(Box<Tree>), All { of: Vec<Tree> } }
    #[serde(tag = "type")]
    enum Buffered { Leaf, Node { next: Box<Buffered> } }
}

/// A quarter of the stack of a thread of tokio.
fn on_small_stack<R>(work: impl FnOnce() -> R) -> R {
    stacker::grow(512 << 10, work)
}

#[track_caller]
fn is_too_deep<T>(result: Result<T, String>) {
    assert!(result.is_err_and(|why| why.contains("at most 4096 levels")));
}

/// Checks that a value can be wrapped exactly this often.
fn holds<T: Serialize + DeserializeOwned + PartialEq>(times: usize, leaf: T, wrap: fn(T) -> T) {
    on_large_stack(|| {
        let deepest = (0..times).fold(leaf, |value, _| wrap(value));
        let bytes =
            on_small_stack(|| fingerprint(&deepest).and_then(|_| encode(&deepest, Vec::new())))
                .unwrap();
        assert!(on_small_stack(|| decode::<T>(&bytes)).unwrap() == deepest);
        let deeper = wrap(deepest);
        on_small_stack(|| {
            assert!(decode::<T>(&[&bytes[..], &[0]].concat()).is_err());
            is_too_deep(encode(&deeper, Vec::new()));
            is_too_deep(fingerprint(&deeper));
        });
        on_drop_stack(|| drop(deeper));
    });
}

#[test]
fn values_work_up_to_the_limit() {
    holds(2047, Chain(None), |next| Chain(Some(next.into())));
    holds(2047, Trie { below: BTreeMap::new() }, |next| Trie { below: [('a', next)].into() });
    holds(4095, Tree::Leaf, |next| Tree::Not(next.into()));
    holds(1365, Tree::Leaf, |next| Tree::All { of: vec![next] });
    holds(4095, Buffered::Leaf, |next| Buffered::Node { next: next.into() });
}

#[test]
fn the_first_format_ends_where_old_readers_do_and_deeper_old_bytes_open() {
    on_large_stack(|| {
        let tree = |levels| (1..levels).fold(Tree::Leaf, |next, _| Tree::Not(next.into()));
        assert_eq!(
            [32, 33, 256, 257].map(|levels| arrives(&tree(levels))),
            [First, First, First, Second]
        );
        assert_eq!(decode(&old_bytes(&tree(LEVELS_MAX))), Ok(tree(LEVELS_MAX)));
        is_too_deep(decode::<Tree>(&old_bytes(&tree(LEVELS_MAX + 1))));
    });
}

#[test]
fn endless_nesting_is_an_error() {
    on_small_stack(|| {
        for byte in [0x81, 0x9f, 0xa1, 0xc6, 0xe0] {
            is_too_deep(decode::<serde::de::IgnoredAny>(&[&[SECOND][..], &[byte; 9000]].concat()));
        }
        // This type recurses without reading a byte.
        is_too_deep(decode::<Chain>(&[1]));
    });
}

#[test]
fn the_end_of_a_member_maps_no_large_stack() {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use crate::server::handle::{Machine, Replicated};

    static STACK_BYTES: AtomicUsize = AtomicUsize::new(0);
    #[derive(Default, Serialize, Deserialize)]
    struct Probe;
    impl Drop for Probe {
        fn drop(&mut self) {
            STACK_BYTES.store(stacker::remaining_stack().unwrap(), Relaxed);
        }
    }
    impl Machine for Probe {
        type Command = ();
        type Answer = ();
        fn apply(&mut self, (): (), _: &crate::Applying) {}
    }

    assert!(Probe::state(&Default::default()).is_some());
    assert!((15..=16).contains(&(STACK_BYTES.load(Relaxed) >> 20)));
}
