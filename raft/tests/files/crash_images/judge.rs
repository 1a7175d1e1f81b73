//! Recovers every image of every moment of a record, continues the log, and recovers it again. The
//! real code runs on real files.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use squall_raft::store::Options;

use super::disk::Lie;
use super::image::{Image, images, points};
use super::life::{Act, Life, Mark, Record};
use crate::draws::Draws;

/// The maximum number of images per moment, and the most per moment of an image's own recovery.
pub const IMAGES_MAX: usize = 300;
const NESTED_IMAGES_MAX: usize = 3;

/// For one image in this many, the moments of its own recovery are checked too.
const NESTED_EVERY: usize = 10;

/// The extent of the checks.
#[derive(Clone, Copy, Debug, Default)]
pub struct Count {
    pub points: usize,
    pub exhaustive_points: usize,
    pub images: usize,
    /// The images of power losses during the recovery of another image.
    pub nested: usize,
}

/// The test's own folder. It is in memory if possible, because thousands of images are synced
/// several times each.
pub struct Arena {
    path: PathBuf,
}

impl Arena {
    #[expect(
        clippy::disallowed_methods,
        reason = "other runs of the same test have folders of their own"
    )]
    pub fn new(test: &str) -> Self {
        let memory = Path::new("/dev/shm");
        let above = if memory.is_dir() { memory } else { Path::new(env!("CARGO_TARGET_TMPDIR")) };
        let path = above.join(format!("squall-crash-images-{}-{test}", std::process::id()));
        let _ = fs::remove_dir_all(&path);
        Self { path }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Replaces the log's files by an image. The boot number stays and keeps growing.
    fn put(&self, image: &Image) -> std::io::Result<()> {
        let log = self.path.join("log");
        fs::create_dir_all(&log)?;
        for entry in fs::read_dir(&log)? {
            fs::remove_file(entry?.path())?;
        }
        image.iter().try_for_each(|(name, content)| fs::write(log.join(&*name.0), content))
    }
}

impl Drop for Arena {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.path);
    }
}

/// The images that were judged by the same expectation. An operation often ends without another
/// change of the folder, and a second look would find the same.
#[derive(Default)]
struct Judged<'a> {
    images: BTreeSet<Image>,
    allowed: &'a [Mark],
}

impl<'a> Judged<'a> {
    /// The images that are new.
    fn without(&mut self, mut images: Vec<Image>, allowed: &'a [Mark]) -> Vec<Image> {
        if self.allowed != allowed {
            *self = Self { images: BTreeSet::new(), allowed };
        }
        images.retain(|image| self.images.insert(image.clone()));
        images
    }
}

pub struct Judge<'a> {
    pub arena: &'a Arena,
    pub options: Options,
    pub draws: &'a mut Draws,
    pub count: Count,
}

impl Judge<'_> {
    /// Checks every moment of a record.
    pub fn judge(&mut self, record: &Record) -> Result<(), String> {
        let mut judged = Judged::default();
        for point in points(&record.executed) {
            let allowed = record.allowed(point);
            let images = images(&record.start, &record.executed, point, self.draws, IMAGES_MAX);
            self.count.points += 1;
            self.count.exhaustive_points += usize::from(images.exhaustive);
            for image in judged.without(images.list, allowed) {
                let at =
                    |error| format!("{point:?} of {} operations: {error}", record.executed.len());
                let again = self.recover(&image, allowed).map_err(at)?;
                if self.draws.below(NESTED_EVERY) == 0 {
                    self.judge_recovery(&again).map_err(at)?;
                }
            }
        }
        Ok(())
    }

    /// Checks a second power loss during or shortly after the recovery of an image.
    fn judge_recovery(&mut self, record: &Record) -> Result<(), String> {
        let mut judged = Judged::default();
        for point in points(&record.executed) {
            let allowed = record.allowed(point);
            let images =
                images(&record.start, &record.executed, point, self.draws, NESTED_IMAGES_MAX);
            for image in judged.without(images.list, allowed) {
                let at = |error| {
                    format!(
                        "{point:?} of the recovery's {} operations: {error}",
                        record.executed.len()
                    )
                };
                self.count.nested += 1;
                self.recover(&image, allowed).map_err(at)?;
            }
        }
        Ok(())
    }

    /// Recovers an image and continues its log. Returns the record of both.
    fn recover(&mut self, image: &Image, allowed: &[Mark]) -> Result<Record, String> {
        self.count.images += 1;
        self.arena.put(image).map_err(|error| error.to_string())?;
        let mut life =
            Life::boot(self.arena.path(), self.options, Lie::None, image.clone(), allowed)?;
        for act in
            [Act::Append(&[700]), Act::Vote, Act::Purge(2), Act::Settle, Act::Kill { ops: 0 }]
        {
            life.act(&act)?;
        }
        Ok(life.into_record())
    }
}
