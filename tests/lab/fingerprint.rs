//! Finds the Rust code of the lab suite that one test can execute, so that an edit of another test does not repeat it.
//!
//! The search follows names, not types. If a name is ambiguous, every item with that name counts. So a test can be repeated
//! without need, but it is not skipped after a change of its code.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate::cluster::sha256;
use syn::spanned::Spanned;

/// The constants of `main.rs` that list all tests. The search does not follow them.
const LISTS: [&str; 2] = ["TESTS", "FULL"];

/// The code that can use an item without qualifying its name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// The item's own module.
    Module,
    /// All code, because the item is a method or an associated constant.
    Suite,
    /// Every test depends on the item, because it is `main` or has no name, such as a call of `thread_local!`.
    Always,
}

/// A function, type, constant, method or import.
struct Item {
    /// The last segment of the module's path.
    module: String,
    name: String,
    scope: Scope,
    code: String,
    /// The position of a method's type, if the same module defines the type before the method.
    owner: Option<usize>,
}

/// The items of all files of the suite.
#[derive(Default)]
pub(crate) struct Index {
    items: Vec<Item>,
    /// The positions in `items` of the items with each name.
    named: BTreeMap<String, Vec<usize>>,
    /// The names that `use … as` introduces.
    aliases: BTreeSet<String>,
    /// The position of each struct and enum, by module and name.
    types: BTreeMap<(String, String), usize>,
    /// For each item, the items that its code names.
    uses: Vec<Vec<usize>>,
}

impl Index {
    /// Reads all Rust files below a directory.
    pub(crate) fn read(directory: &Path) -> Self {
        let mut index = Self::default();
        for file in rust_files(directory) {
            let module = if file.ends_with("mod.rs") { file.parent().expect("a directory") } else { &file };
            let module = module.file_stem().expect("a file name").to_string_lossy();
            let text = std::fs::read_to_string(&file).expect("a readable file");
            for item in syn::parse_file(&text).expect("valid Rust").items {
                index.add_item(&module, &item);
            }
        }
        index.uses = index.items.iter().map(|item| index.used_by(&item.module, &item.code)).collect();
        index
    }

    /// Returns a hash of an expression, such as the path of a test, and of all code that it can execute.
    pub(crate) fn fingerprint(&self, expression: &str) -> String {
        let mut pending = self.used_by("main", expression);
        pending.extend((0..self.items.len()).filter(|at| self.items[*at].scope == Scope::Always));
        let mut reached = BTreeSet::new();
        // A method counts only after its type has been reached too.
        let mut methods: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        while let Some(next) = pending.pop() {
            if let Some(owner) = self.items[next].owner.filter(|owner| !reached.contains(owner)) {
                methods.entry(owner).or_default().push(next);
            } else if reached.insert(next) {
                pending.extend(&self.uses[next]);
                pending.extend(methods.remove(&next).unwrap_or_default());
            }
        }
        let items = reached.into_iter().map(|at| &self.items[at]);
        let code: Vec<String> = items.map(|item| format!("{}::{} {}", item.module, item.name, item.code)).collect();
        sha256(format!("{expression}\n{}", code.join("\n")).as_bytes())[..16].to_owned()
    }

    fn with_name(&self, name: &str) -> impl Iterator<Item = (usize, &Item)> {
        self.named.get(name).into_iter().flatten().map(|at| (*at, &self.items[*at]))
    }

    /// Returns the items that code in a module names. Words in strings count too, because `format!` reads constants there.
    fn used_by(&self, module: &str, code: &str) -> Vec<usize> {
        let imports_all = self.with_name("*").any(|(_, item)| item.module == module);
        let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '_' && letter != ':';
        // A single colon, as in `{text:WIDTH$}`, does not qualify the next name.
        let code = code.split("::").map(|part| part.replace(':', " ")).collect::<Vec<_>>().join("::");
        let lines = code.lines().filter(|line| !line.trim_start().starts_with("///"));
        let mut used = Vec::new();
        for path in lines.flat_map(|line| line.split(is_separator)).collect::<BTreeSet<_>>() {
            // The qualifier of the next name. `None` stands for any module.
            let mut place = Some(module).filter(|_| !imports_all);
            for name in path.split(':').filter(|name| !name.is_empty()) {
                let is_visible = |item: &Item| item.scope == Scope::Suite || place.is_none_or(|at| item.module == at);
                used.extend(self.with_name(name).filter(|(_, item)| is_visible(item)).map(|(at, _)| at));
                let is_relative = ["crate", "self", "super"].contains(&name) || self.aliases.contains(name);
                place = Some(name).filter(|_| !is_relative);
            }
        }
        used
    }

    fn add(&mut self, module: &str, name: &str, scope: Scope, code: String) {
        self.named.entry(name.to_owned()).or_default().push(self.items.len());
        self.items.push(Item { module: module.to_owned(), name: name.to_owned(), scope, code, owner: None });
    }

    fn add_item(&mut self, module: &str, item: &syn::Item) {
        let name = match item {
            syn::Item::Mod(declared) if declared.content.is_none() => return,
            syn::Item::Use(import) => return self.add_import(module, "", &import.tree),
            syn::Item::Impl(block) => return self.add_implementation(module, block),
            syn::Item::Const(item) => &item.ident,
            syn::Item::Enum(item) => &item.ident,
            syn::Item::Fn(item) => &item.sig.ident,
            syn::Item::Static(item) => &item.ident,
            syn::Item::Struct(item) => &item.ident,
            syn::Item::Type(item) => &item.ident,
            _ => return self.add(module, "", Scope::Always, source(item)),
        };
        if matches!(item, syn::Item::Enum(_) | syn::Item::Struct(_)) {
            self.types.insert((module.to_owned(), name.to_string()), self.items.len());
        }
        match (module, name.to_string().as_str()) {
            ("main", name) if LISTS.contains(&name) => {}
            ("main", "main") => self.add(module, "main", Scope::Always, source(item)),
            (_, name) => self.add(module, name, Scope::Module, source(item)),
        }
    }

    /// Adds each imported name as an item whose code is the name's path.
    fn add_import(&mut self, module: &str, prefix: &str, tree: &syn::UseTree) {
        let (name, original) = match tree {
            syn::UseTree::Path(path) => {
                return self.add_import(module, &format!("{prefix}{}::", path.ident), &path.tree);
            }
            syn::UseTree::Group(group) => {
                for tree in &group.items {
                    self.add_import(module, prefix, tree);
                }
                return;
            }
            syn::UseTree::Name(leaf) => (leaf.ident.to_string(), leaf.ident.to_string()),
            syn::UseTree::Rename(leaf) => (leaf.rename.to_string(), leaf.ident.to_string()),
            syn::UseTree::Glob(_) => ("*".to_owned(), "*".to_owned()),
        };
        if name != original {
            self.aliases.insert(name.clone());
        }
        self.add(module, &name, Scope::Module, format!("{prefix}{original}"));
    }

    fn add_implementation(&mut self, module: &str, block: &syn::ItemImpl) {
        let type_name = source(&block.self_ty);
        let type_name = type_name.split('<').next().unwrap_or_default();
        let owner = self.types.get(&(module.to_owned(), type_name.to_owned())).copied();
        // The methods of a trait such as `Drop` run without being named, so they belong to the type.
        if block.trait_.is_some() {
            let scope = if owner.is_some() { Scope::Module } else { Scope::Always };
            return self.add(module, type_name, scope, source(block));
        }
        for member in &block.items {
            let (name, scope) = match member {
                syn::ImplItem::Fn(method) => (method.sig.ident.to_string(), Scope::Suite),
                syn::ImplItem::Const(constant) => (constant.ident.to_string(), Scope::Suite),
                _ => (String::new(), Scope::Always),
            };
            self.add(module, &name, scope, format!("{type_name} {}", source(member)));
            self.items.last_mut().expect("the method").owner = owner;
        }
    }
}

fn source(node: &impl Spanned) -> String {
    node.span().source_text().expect("parsed from a file")
}

fn rust_files(directory: &Path) -> BTreeSet<PathBuf> {
    let mut files = BTreeSet::new();
    for entry in std::fs::read_dir(directory).expect("a readable directory") {
        let path = entry.expect("a readable directory").path();
        if path.is_dir() {
            files.extend(rust_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.insert(path);
        }
    }
    files
}
