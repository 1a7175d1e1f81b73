//! The faults that [`What::Anything`] stands for. They come from the column `general` of the table.
//!
//! Not here: the draw among them ([`crate::plan::draw`]).

use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use super::{Target, What};
use crate::scenario::check::Cluster;
use crate::scenario::lists;
use crate::scenario::path::{Path, Problems};

impl What {
    /// The kinds that [`Self::Anything`] stands for. Those of a deployment follow them in the
    /// table.
    #[doc(hidden)]
    pub fn bare_kinds() -> impl Iterator<Item = &'static str> {
        Self::KINDS.into_iter().take_while(|kind| *kind != Self::Anything(Target::Any).kind())
    }

    /// The general forms of all kinds of faults, with [`Target::Met`] as their target.
    pub(crate) fn general() -> &'static [Self] {
        static FORMS: LazyLock<Vec<What>> = LazyLock::new(|| {
            What::GENERAL
                .iter()
                .map(|form| lists::parse("the table", form).expect("the table has valid faults"))
                .collect()
        });
        &FORMS
    }

    /// The general forms with this target, as far as they fit a cluster of this size. Each plan
    /// asks, so the answers are kept.
    pub(crate) fn general_for(who: &Target, nodes: u64) -> Arc<[Self]> {
        type Known = (Target, u64, Arc<[What]>);
        static KNOWN: Mutex<Vec<Known>> = Mutex::new(Vec::new());
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        let at = known
            .iter()
            .position(|known| (&known.0, known.1) == (who, nodes))
            .unwrap_or(known.len());
        if at == known.len() {
            known.push((who.clone(), nodes, Self::fitting(who, nodes)));
        }
        Arc::clone(&known[at].2)
    }

    fn fitting(who: &Target, nodes: u64) -> Arc<[Self]> {
        let aimed = |form: &Self| {
            let mut what = form.clone();
            what.replace_targets(|target| {
                if *target == Target::Met {
                    target.clone_from(who);
                }
            });
            what
        };
        let fits = |what: &Self| {
            let mut problems = Problems::default();
            Cluster { nodes, drawn: false, met: true }.what(&mut problems, &Path::new(), what);
            problems.0.is_empty()
        };
        Self::general().iter().map(aimed).filter(fits).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_has_a_general_form_that_fits_three_nodes() {
        let forms = What::general_for(&Target::Any, 3);
        let missing: Vec<_> = What::bare_kinds()
            .filter(|kind| forms.iter().all(|form| form.kind() != *kind))
            .collect();
        assert_eq!((forms.len(), missing), (What::GENERAL.len(), vec![]));
        assert!(
            What::general_for(&Target::Any, 1).iter().all(|form| !matches!(form, What::Cut(_)))
        );
    }
}
