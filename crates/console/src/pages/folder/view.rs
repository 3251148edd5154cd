//! The parameters that filter, sort and page a folder's listing.

use crate::{
    failure::{ConsoleError, Result},
    links::Folder,
    request::UserRequest,
};

/// No object name is longer.
const MAX_SEARCH_BYTES: usize = 1024;

/// The order of a listing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    Name,
    NameDescending,
    Largest,
    Smallest,
    Newest,
    Oldest,
}

impl Order {
    /// The choices of the form.
    pub const ALL: [Self; 6] = [
        Self::Name,
        Self::NameDescending,
        Self::Largest,
        Self::Smallest,
        Self::Newest,
        Self::Oldest,
    ];

    /// The value of the parameter `sort`.
    pub fn value(self) -> &'static str {
        match self {
            Self::Name => "",
            Self::NameDescending => "descending",
            Self::Largest => "largest",
            Self::Smallest => "smallest",
            Self::Newest => "newest",
            Self::Oldest => "oldest",
        }
    }

    /// The text in the form.
    pub fn label(self) -> &'static str {
        match self {
            Self::Name => "Name, A to Z",
            Self::NameDescending => "Name, Z to A",
            Self::Largest => "Largest first",
            Self::Smallest => "Smallest first",
            Self::Newest => "Newest first",
            Self::Oldest => "Oldest first",
        }
    }

    /// Whether the store itself lists in this order.
    pub fn is_by_name(self) -> bool {
        matches!(self, Self::Name | Self::NameDescending)
    }
}

/// The part of a folder that a page shows.
#[derive(Clone, Copy)]
pub struct FolderView<'a> {
    /// The beginning of the names, after the folder's prefix.
    pub begin: &'a str,
    /// Text that names must contain, in either case. A search includes the subfolders.
    pub search: &'a str,
    pub order: Order,
    pub with_deleted: bool,
    pub with_sizes: bool,
    /// The name after which the listing starts.
    pub after: &'a str,
    /// The rows on earlier pages, in an order by size or date.
    pub skip: usize,
}

impl<'a> FolderView<'a> {
    /// Parses a request's parameters.
    pub fn of(request: &'a UserRequest) -> Result<Self> {
        let order = Order::ALL.into_iter().find(|order| order.value() == request.text("sort"));
        let search = request.text("search");
        if search.len() > MAX_SEARCH_BYTES {
            return Err(
                ConsoleError::invalid("the search text is longer than any name").at("search")
            );
        }
        // A search reads a bounded range of names, but a beginning is found in a bucket of any size.
        let (begin, search) = match search.strip_suffix('*') {
            Some(begin) => (begin, ""),
            None => (request.text("begin"), search),
        };
        Ok(Self {
            begin,
            search,
            order: order.ok_or_else(|| ConsoleError::invalid("the sort order is unknown"))?,
            with_deleted: request.query.has("deleted"),
            with_sizes: request.query.has("sizes"),
            after: request.text("after"),
            skip: request.optional("skip")?.unwrap_or(0),
        })
    }

    /// The text of the search field.
    pub fn search_text(&self) -> String {
        match self.search.is_empty() && !self.begin.is_empty() {
            true => format!("{}*", self.begin),
            false => self.search.to_owned(),
        }
    }

    /// Whether the order or a switch differs from the default.
    pub fn has_options(&self) -> bool {
        self.order != Order::Name || self.with_deleted || self.with_sizes
    }

    /// The URL of this view of a folder.
    pub fn link(&self, folder: &Folder) -> String {
        let switch = |is_on: bool| if is_on { "on" } else { "" };
        let skip = if self.skip == 0 { String::new() } else { self.skip.to_string() };
        let parameters = [
            ("begin", self.begin),
            ("search", self.search),
            ("sort", self.order.value()),
            ("deleted", switch(self.with_deleted)),
            ("sizes", switch(self.with_sizes)),
            ("after", self.after),
            ("skip", skip.as_str()),
        ];
        folder.link("folder", &parameters)
    }

    /// The URL of a subfolder's first page, with the same order and switches.
    pub fn subfolder_link(&self, subfolder: &Folder) -> String {
        FolderView { begin: "", search: "", after: "", skip: 0, ..*self }.link(subfolder)
    }

    /// The URL of the same view of the names after `after`.
    pub fn link_after(&self, folder: &Folder, after: &str) -> String {
        FolderView { after, skip: 0, ..*self }.link(folder)
    }
}
