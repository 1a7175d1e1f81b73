//! A visitor for the fields of a fault. The check, the draw and the replacement of targets use it.

use super::{Cut, Join, MessageKind, OpKind, Target, What};
use crate::scenario::range::{Bound, Range};

/// Visits the fields of a fault, to check them, to draw them, or to replace targets.
///
/// A field without a name is the only one of its fault. A visitor skips the fields for which it has
/// no function.
#[expect(unused_variables, reason = "the names of the arguments describe them")]
#[doc(hidden)]
pub trait Fields {
    /// The target of the fault.
    fn target(&mut self, name: Option<&'static str>, who: &mut Target) {}

    /// Both ends of directed links, `from` and `to`.
    fn ends(&mut self, from: &mut Target, to: &mut Target) {}

    /// The links that are cut.
    fn cut(&mut self, name: Option<&'static str>, cut: &mut Cut) {}

    /// A value within bounds that is drawn once.
    fn value<T: Bound>(&mut self, name: &'static str, value: &mut Range<T>, bounds: (T, T)) {}

    /// A range within bounds, from which values are drawn while the fault lasts.
    fn spread<T: Bound>(&mut self, name: &'static str, spread: &mut Range<T>, bounds: (T, T)) {}

    /// A part of a whole, from one millionth to another. It is not drawn.
    fn part(&mut self, name: &'static str, part: Range<u32>) {}

    /// Kinds of operations without duplicates.
    fn kinds(&mut self, name: &'static str, kinds: &[OpKind]) {}

    /// Kinds of messages without duplicates. If there are none, they are drawn.
    fn messages(&mut self, name: &'static str, kinds: &mut Vec<MessageKind>) {}

    /// Ways to join, of which one is drawn.
    fn ways(&mut self, name: &'static str, ways: &mut Vec<Join>) {}

    /// An operator's request within this fault.
    fn order(&mut self, _name: &'static str, order: &mut What)
    where
        Self: Sized,
    {
        order.visit(self);
    }

    /// Any other rule.
    fn rule(&mut self, holds: bool, found: &'static str, expected: &'static str) {}
}

impl What {
    /// The same effect, with this node instead of [`Target::Met`].
    #[must_use]
    pub fn met(&self, node: u64) -> Self {
        let mut what = self.clone();
        what.replace_targets(|who| {
            let inner = if let Target::Not(inner) = who { inner } else { who };
            if *inner == Target::Met {
                *inner = Target::Node(node);
            }
        });
        what
    }

    /// Calls `replace` with each target, also with those in lists.
    #[doc(hidden)]
    pub fn replace_targets(&mut self, mut replace: impl FnMut(&mut Target)) {
        self.replace_whole_targets(|who| who.replace_items(&mut replace));
    }

    /// True if one of its targets has [`Target::Spare`].
    #[doc(hidden)]
    pub fn hits_spare(&self) -> bool {
        let mut found = false;
        self.clone().replace_whole_targets(|who| found |= who.has_spare());
        found
    }

    /// Calls `replace` with each target. A list is one target.
    #[doc(hidden)]
    pub fn replace_whole_targets(&mut self, replace: impl FnMut(&mut Target)) {
        self.visit(&mut Targets(replace));
    }
}

/// Visits targets, and leaves all other fields as they are.
struct Targets<F>(F);

impl<F: FnMut(&mut Target)> Fields for Targets<F> {
    fn target(&mut self, _: Option<&'static str>, who: &mut Target) {
        (self.0)(who);
    }

    fn ends(&mut self, from: &mut Target, to: &mut Target) {
        (self.0)(from);
        (self.0)(to);
    }

    fn cut(&mut self, _: Option<&'static str>, cut: &mut Cut) {
        match cut {
            Cut::Isolate(who) | Cut::Split { with: who, .. } => (self.0)(who),
            Cut::OneWay { from, to } => self.ends(from, to),
            Cut::Groups(_) => {}
        }
    }
}
