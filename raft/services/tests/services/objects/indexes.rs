//! Tables whose type changes.

use serde::{Deserialize, Serialize};
use squall_services::objects::{Commit, Error, Index, Keys, Object, Store};

use super::setup::single;

macro_rules! release {
    ($name:ident { $($fields:tt)* }, $indexes:expr) => {
        #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
        #[serde(default)]
        struct $name { id: u32, bay: String, $($fields)* }

        impl Object for $name {
            const TABLE: &'static str = "buoys";
            const INDEXES: &'static [Index<Self>] = $indexes;

            fn id(&self) -> String {
                self.id.to_string()
            }
        }
    };
}

release!(Plain {}, &[]);
release!(
    Indexed { depth: u32 },
    &[Index::new("bay", |buoy| vec![buoy.bay.clone()]), Index::new("empty", |_| Vec::new())]
);
release!(Unique {}, &[Index::unique("bay", |buoy| vec![buoy.bay.clone()])]);
release!(
    Renamed {
        #[serde(alias = "depth", skip_serializing_if = "Option::is_none")] fathoms: Option<u32>
    },
    &[]
);

async fn count(store: &Store, bay: &str) -> usize {
    store.table::<Indexed>().find("bay", bay).await.unwrap().len()
}

#[tokio::test]
async fn a_new_index_finds_older_objects_before_and_after_it_is_built() {
    let store = single().await;
    // These fill more than one answer, and their entries more than one transaction.
    let bay = |id: u32| format!("{:01500}", id % 2);
    let version = store
        .commit((0..450).fold(Commit::new(), |all, id| all.create(&Plain { id, bay: bay(id) })))
        .await
        .unwrap();
    let (buoys, before) = (store.table::<Indexed>(), store.view().await.unwrap());
    assert_eq!(count(&store, &bay(1)).await, 225);
    assert_eq!([buoys.build_indexes().await, buoys.build_indexes().await], [Ok(450), Ok(0)]);
    assert_eq!((count(&store, &bay(1)).await, store.count(Keys::all()).await), (225, Ok(900)));
    let then = before.find::<Indexed>("bay", &bay(1)).await.unwrap();
    assert_eq!((then.len(), then[0].version), (225, version));
    assert_eq!(store.table::<Plain>().build_indexes().await, Ok(0), "an older type undoes nothing");
}

#[tokio::test]
async fn a_newly_unique_index_refuses_older_values_and_names_duplicates() {
    let store = single().await;
    let (buoys, new) = (store.table::<Unique>(), |id, bay: &str| Unique { id, bay: bay.into() });
    let older = Commit::new()
        .create(&Plain { id: 1, bay: "east".into() })
        .create(&Plain { id: 2, bay: "east".into() });
    let version =
        store.commit(older.create(&Indexed { id: 3, bay: "west".into(), depth: 0 })).await.unwrap();
    for (bay, holder) in [("east", "1"), ("west", "3")] {
        assert!(
            matches!(buoys.create(&new(4, bay)).await, Err(Error::Taken { by, .. }) if by == holder)
        );
    }

    assert!(
        matches!(buoys.build_indexes().await, Err(Error::Taken { value, .. }) if value == "east")
    );
    assert_eq!(count(&store, "east").await, 2);
    buoys.update(&new(2, "north"), version).await.unwrap();
    assert_eq!((buoys.build_indexes().await, store.count(Keys::all()).await), (Ok(2), Ok(6)));
}

#[tokio::test]
async fn an_update_by_an_older_type_keeps_new_fields_and_is_found() {
    let store = single().await;
    let buoys = store.table::<Indexed>();
    let version = buoys.create(&Indexed { id: 1, bay: "east".into(), depth: 9 }).await.unwrap();
    let version =
        store.table().update(&Plain { id: 1, bay: "west".into() }, version).await.unwrap();
    assert_eq!(
        (count(&store, "east").await, buoys.find("bay", "west").await.unwrap()[0].object.depth),
        (0, 9)
    );

    let cleared = Renamed { id: 1, ..Renamed::default() };
    store.table().update(&cleared, version).await.unwrap();
    assert_eq!(
        store.table().get("1").await.unwrap().map(|it| it.object),
        Some(cleared),
        "an alias is no unknown field"
    );
}

#[tokio::test]
async fn an_update_leaves_no_object_that_nobody_wrote_or_can_read() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Mark<T> {
        Light(T),
        Bell(T),
    }
    release!(Old { mark: Option<Mark<Plain>> }, &[]);
    release!(New { mark: Option<Mark<Indexed>> }, &[]);
    release!(
        Unreadable {
            #[serde(serialize_with = "as_text")]
            depth: u32
        },
        &[]
    );
    fn as_text<S: serde::Serializer>(_: &u32, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str("deep")
    }
    let store = single().await;
    let light = Some(Mark::Light(Indexed { depth: 9, ..Indexed::default() }));
    let version = store.table().create(&New { mark: light, ..New::default() }).await.unwrap();
    let version = store
        .table()
        .update(&Old { mark: Some(Mark::Bell(Plain::default())), ..Old::default() }, version)
        .await
        .unwrap();
    assert_eq!(
        store.table::<New>().get("0").await.unwrap().unwrap().object.mark,
        Some(Mark::Bell(Indexed::default()))
    );

    let version = store
        .table()
        .update(&Renamed { fathoms: Some(1), ..Renamed::default() }, version)
        .await
        .unwrap();
    let version =
        store.table().update(&Indexed { depth: 2, ..Indexed::default() }, version).await.unwrap();
    assert!(matches!(
        store.table().update(&Unreadable::default(), version).await,
        Err(Error::Encoding { .. })
    ));
    assert_eq!(store.table::<Renamed>().get("0").await.unwrap().unwrap().object.fathoms, Some(2));
}
