//! The parameters that filter, sort and page a folder's listing.

use crate::{
    failure::{ConsoleError, Result},
    links::Folder,
    pages::files::PAGE_SIZE,
    request::UserRequest,
    search::Search,
};
use client::ObjectOrder;

pub const PAGE_ROWS: usize = PAGE_SIZE as usize;

/// The rows on all pages of an order by size or date. Each page keeps the rows before it in memory.
pub const MAX_SORTED_ROWS: usize = 1000;

/// Each order, with its value of the parameter `sort` and its text in the form.
pub const ORDERS: [(Order, &str, &str); 6] = [
    (Order::Name, "", "Name, A to Z"),
    (Order::NameDescending, "descending", "Name, Z to A"),
    (Order::By(ObjectOrder::Largest), "largest", "Largest first"),
    (Order::By(ObjectOrder::Smallest), "smallest", "Smallest first"),
    (Order::By(ObjectOrder::Newest), "newest", "Newest first"),
    (Order::By(ObjectOrder::Oldest), "oldest", "Oldest first"),
];

/// The order of a listing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    Name,
    NameDescending,
    By(ObjectOrder),
}

/// Where a page starts or ends.
#[derive(Clone, Copy)]
pub enum Position<'a> {
    /// After a name, in an order by name.
    After(&'a str),
    /// Before a name, in an order by name.
    Before(&'a str),
    /// After a number of rows, in an order by size or date.
    Skip(usize),
}

impl<'a> Position<'a> {
    /// The first page in every order.
    pub const START: Self = Self::Skip(0);

    /// Parses a request's parameters.
    pub fn of(request: &'a UserRequest) -> Result<Self> {
        if let Some(name) = request.query.non_empty("after") {
            return Ok(Self::After(name));
        }
        if let Some(name) = request.query.non_empty("before") {
            return Ok(Self::Before(name));
        }
        let skip = request.optional("skip")?.unwrap_or(0);
        if skip >= MAX_SORTED_ROWS {
            let text = format!("an order by size or date has at most {MAX_SORTED_ROWS} rows");
            return Err(ConsoleError::invalid(text));
        }
        Ok(Self::Skip(skip))
    }
}

/// The rows and the order of a folder's pages.
pub struct FolderView {
    pub search: Search,
    pub order: Order,
    /// The order's value of the parameter `sort`.
    pub sort: &'static str,
    pub with_deleted: bool,
    pub with_sizes: bool,
}

impl FolderView {
    /// Parses a request's parameters.
    pub fn of(request: &UserRequest) -> Result<Self> {
        let order = ORDERS.into_iter().find(|(_, sort, _)| *sort == request.text("sort"));
        let (order, sort, _) =
            order.ok_or_else(|| ConsoleError::invalid("the sort order is unknown"))?;
        Ok(Self {
            search: Search::parse(&request.query)?,
            order,
            sort,
            with_deleted: request.query.has("deleted"),
            with_sizes: request.query.has("sizes"),
        })
    }

    /// Whether the order or a switch differs from the default.
    pub fn has_options(&self) -> bool {
        self.order != Order::Name || self.with_deleted || self.with_sizes
    }

    /// The URL of a page of this view.
    pub fn link(&self, folder: &Folder, position: Position<'_>) -> String {
        let (parameter, value) = match position {
            Position::After(name) => ("after", name.to_owned()),
            Position::Before(name) => ("before", name.to_owned()),
            Position::Skip(0) => ("skip", String::new()),
            Position::Skip(rows) => ("skip", rows.to_string()),
        };
        let mut parameters = self.search.parameters();
        parameters.extend(self.options());
        parameters.push((parameter, &value));
        folder.link("folder", &parameters)
    }

    /// The URL of a folder's first page, with the same order and switches, and no search.
    pub fn link_without_search(&self, folder: &Folder) -> String {
        folder.link("folder", &self.options())
    }

    fn options(&self) -> [(&'static str, &'static str); 3] {
        let switch = |is_on: bool| if is_on { "on" } else { "" };
        [
            ("sort", self.sort),
            ("deleted", switch(self.with_deleted)),
            ("sizes", switch(self.with_sizes)),
        ]
    }
}
