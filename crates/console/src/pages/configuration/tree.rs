//! Reads and builds XML by paths, such as `Filter/Prefix`.

use s3::xml::{XmlElement, XmlWriter};

/// An empty element.
pub fn element(name: &str) -> XmlElement {
    XmlElement { name: name.to_owned(), ..XmlElement::default() }
}

/// The texts of all elements at a path.
pub fn texts<'a>(parent: &'a XmlElement, path: &str) -> Vec<&'a str> {
    match path.split_once('/') {
        Some((name, rest)) => parent.all(name).flat_map(|child| texts(child, rest)).collect(),
        None => parent.all(path).map(|child| child.text.as_str()).collect(),
    }
}

/// The first child with a name, which is added if there is none.
pub fn child_or_new<'a>(parent: &'a mut XmlElement, name: &str) -> &'a mut XmlElement {
    let found = parent.children.iter().position(|child| child.name == name);
    let index = found.unwrap_or(parent.children.len());
    if found.is_none() {
        parent.children.push(element(name));
    }
    &mut parent.children[index]
}

/// Adds an element with a text at a path.
pub fn insert(parent: &mut XmlElement, path: &str, text: &str) {
    match path.split_once('/') {
        Some((name, rest)) => insert(child_or_new(parent, name), rest, text),
        None => parent.children.push(XmlElement { text: text.to_owned(), ..element(path) }),
    }
}

/// Removes the first child with a name.
pub fn take(parent: &mut XmlElement, name: &str) -> Option<XmlElement> {
    let index = parent.children.iter().position(|child| child.name == name)?;
    Some(parent.children.remove(index))
}

/// The number of elements below `parent` that have no children.
pub fn count_leaves(parent: &XmlElement) -> usize {
    parent.children.iter().map(|child| count_leaves(child).max(1)).sum()
}

/// Writes XML with one element on each line.
pub fn indented(root: &XmlElement) -> String {
    let XmlElement { name, text, children } = root;
    if children.is_empty() {
        // The writer escapes line breaks, so the indentation never enters a text.
        let mut xml = XmlWriter::fragment();
        xml.text(name, text);
        return xml.finish();
    }
    let lines: Vec<String> = children.iter().map(indented).collect();
    format!("<{name}>\n  {}\n</{name}>", lines.join("\n").replace('\n', "\n  "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indentation_changes_no_text() {
        let odd = " a\n<&\r ";
        let mut rule = element("Rule");
        insert(&mut rule, "Filter/Prefix", odd);
        insert(&mut rule, "Filter/Prefix", "");
        let read = XmlElement::parse(indented(&rule).as_bytes()).unwrap();
        assert_eq!(texts(&read, "Filter/Prefix"), [odd, ""]);
        assert_eq!(count_leaves(&read), 2);
    }
}
