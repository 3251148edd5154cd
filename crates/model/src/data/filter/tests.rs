use super::*;

fn finds(filter: &ObjectFilter, name: &str) -> bool {
    ObjectMatcher::new(filter, "top/").unwrap().matches_name(&format!("top/{name}"))
}

#[test]
fn a_search_finds_what_a_person_means() {
    for (text, name, is_found) in [
        ("*.jpg", "2025/IMG_1.JPG", true),
        ("*.jpg", "a.jpg/notes.txt", false),
        ("zebra*", "animals/Zebra 1.png", true),
        ("zebra*", "a zebra.png", false),
        ("zebra", "a Zebra.png", true),
        ("zebra", "zebras/1.png", true),
        ("top", "1.png", false),
        ("img_????", "a/IMG_0001.jpg", true),
        ("2025/*.jpg", "photos/2025/may/1.jpg", true),
        ("2025/*.jpg", "photos/2026/1.jpg", false),
        ("Résumé", "cv/Re\u{301}sume\u{301}.pdf", true),
        ("RE\u{301}SUME\u{301}", "résumé.pdf", true),
        ("r?sum?.*", "Re\u{301}sume\u{301}.pdf", true),
        ("resume", "Re\u{301}sume\u{301}.pdf", false),
        ("STRASSE", "Straße.txt", true),
        ("οδοσ", "ΟΔΟΣ.txt", true),
        ("한", "\u{1112}\u{1161}\u{11ab}.txt", true),
        ("", "anything", true),
    ] {
        assert_eq!(finds(&ObjectFilter::for_search(text), name), is_found, "{text} in {name}");
    }
}

#[test]
fn exact_patterns_tell_case_but_not_composition() {
    let filter = ObjectFilter { names: vec!["É?.txt".into(), "d".into()], ..Default::default() };
    for name in ["Éa.txt", "a/E\u{301}e\u{301}.txt", "d", "a/d/"] {
        assert!(finds(&filter, name), "{name}");
    }
    for name in ["éa.txt", "Ea.txt", "D", "d/a"] {
        assert!(!finds(&filter, name), "{name}");
    }
}

#[test]
fn filters_are_bounded() {
    let with_names =
        |count, bytes| ObjectFilter { names: vec!["a".repeat(bytes); count], ..Default::default() };
    assert!(with_names(100, 40).check().is_ok());
    assert!(with_names(101, 0).check().is_err());
    assert!(ObjectMatcher::new(&with_names(1, 4097), "").is_err());
    let tags = vec![TagCondition { key: "k".into(), value: Some("v".repeat(4096)) }];
    assert!(ObjectFilter { tags, ..Default::default() }.check().is_err());
}
