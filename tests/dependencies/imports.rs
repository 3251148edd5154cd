//! Finds the imports between the modules of one crate by reading its source. Test modules are ignored.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

/// The path of a module or item from the crate's root. The root's own path is empty.
pub type ItemPath = Vec<String>;

/// Each module with the modules that it imports.
pub type ImportGraph = BTreeMap<ItemPath, BTreeSet<ItemPath>>;

/// The imports of the crate in `crates/<name>`.
pub fn of_crate(name: &str) -> ImportGraph {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name).join("src");
    let (mut sources, mut unread) = (Vec::new(), vec![root.clone()]);
    while let Some(path) = unread.pop() {
        let relative = path.strip_prefix(&root).unwrap().with_extension("");
        let relative = relative.to_str().unwrap();
        if relative.ends_with("tests") {
            continue;
        }
        if path.is_dir() {
            unread.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            sources.push((relative.to_owned(), std::fs::read_to_string(&path).unwrap()));
        }
    }
    of_sources(sources)
}

/// The imports among source files, each given as its path below `src` without `.rs`, and its text.
///
/// An item that is imported through a re-export counts for the module that defines it.
pub fn of_sources(sources: impl IntoIterator<Item = (String, String)>) -> ImportGraph {
    let mut scanner = Scanner::default();
    let modules: BTreeMap<ItemPath, String> =
        sources.into_iter().map(|(file, text)| (module_of(&file), text)).collect();
    scanner.mentions = modules.keys().map(|module| (module.clone(), Vec::new())).collect();
    for (module, text) in &modules {
        let code = text.split("mod tests {").next().unwrap();
        scanner.scan(module, code.parse().unwrap());
    }
    let imports = scanner.mentions.iter().map(|(module, paths)| {
        let owners = paths.iter().map(|path| scanner.owner(path));
        (module.clone(), owners.filter(|owner| owner != module).collect())
    });
    imports.collect()
}

fn module_of(file: &str) -> ItemPath {
    match file {
        "lib" | "main" => Vec::new(),
        _ => file.trim_end_matches("/mod").split('/').map(str::to_owned).collect(),
    }
}

#[derive(Default)]
struct Scanner {
    /// The paths within the crate that each module mentions.
    mentions: BTreeMap<ItemPath, Vec<ItemPath>>,
    /// The target of each name that a `use` declares.
    aliases: BTreeMap<ItemPath, ItemPath>,
}

impl Scanner {
    fn scan(&mut self, module: &[String], code: TokenStream) {
        let tokens: Vec<_> = code.into_iter().collect();
        for (index, token) in tokens.iter().enumerate() {
            let follows = |text: &str| index > 0 && is(&tokens[index - 1], text);
            let first = match token {
                TokenTree::Ident(name) if after_colons(&tokens[index + 1..]).is_some() => name,
                TokenTree::Group(group) => {
                    self.scan(module, group.stream());
                    continue;
                }
                _ => continue,
            };
            let is_use = follows("use");
            let uses_child = is_use && self.mentions.contains_key(&child(module, first));
            let continues_path = index > 1 && after_colons(&tokens[index - 2..]).is_some();
            // `$crate` in an exported macro is a path for the crates that expand it.
            if continues_path
                || follows("$")
                || !(first == "crate" || first == "super" || uses_child)
            {
                continue;
            }
            for (path, name) in read_paths(&tokens[index..], module.to_vec()) {
                if is_use {
                    self.aliases.insert(child(module, name), path.clone());
                }
                self.mentions.get_mut(module).unwrap().push(path);
            }
        }
    }

    /// The module that defines the item at `path`.
    fn owner(&self, path: &[String]) -> ItemPath {
        let depth = (0..=path.len()).rfind(|&n| self.mentions.contains_key(&path[..n]));
        let depth = depth.unwrap_or_default();
        match path.get(..=depth).and_then(|item| self.aliases.get(item)) {
            Some(target) if !path.starts_with(target) => self.owner(target),
            _ => path[..depth].to_vec(),
        }
    }
}

/// Reads the path, or the tree of paths, at the start of `tokens`. Returns each with the name that a `use` gives it.
fn read_paths(tokens: &[TokenTree], mut path: ItemPath) -> Vec<(ItemPath, String)> {
    let rest = match tokens {
        [TokenTree::Group(group), ..] if group.delimiter() == Delimiter::Brace => {
            let inner: Vec<_> = group.stream().into_iter().collect();
            let branches = inner.split(|token| is(token, ",")).filter(|branch| !branch.is_empty());
            return branches.flat_map(|branch| read_paths(branch, path.clone())).collect();
        }
        [TokenTree::Ident(segment), rest @ ..] => {
            match segment.to_string().as_str() {
                "crate" => path.clear(),
                "super" => drop(path.pop()),
                "self" => {}
                name => path.push(name.to_owned()),
            }
            rest
        }
        _ => &[],
    };
    if let Some(rest) = after_colons(rest) {
        return read_paths(rest, path);
    }
    let name = match rest {
        [keyword, alias, ..] if is(keyword, "as") => alias.to_string(),
        _ => path.last().cloned().unwrap_or_default(),
    };
    vec![(path, name)]
}

fn after_colons(tokens: &[TokenTree]) -> Option<&[TokenTree]> {
    match tokens {
        [first, second, rest @ ..] if is(first, ":") && is(second, ":") => Some(rest),
        _ => None,
    }
}

fn is(token: &TokenTree, text: &str) -> bool {
    match token {
        TokenTree::Ident(word) => word == text,
        TokenTree::Punct(sign) => text.chars().eq([sign.as_char()]),
        _ => false,
    }
}

fn child(module: &[String], name: impl ToString) -> ItemPath {
    [module, &[name.to_string()]].concat()
}
