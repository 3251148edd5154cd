// The console's one script: refreshing, uploads, copying. Pages work without it.
// Text from outside reaches the page only as text nodes.

const REFRESH_MS = 5000;
const FILES_AT_ONCE = 3;
const TRIES = 6;
const MOST_TROUBLES = 20;
// Refreshes that wait for the user to copy a selected text.
const MOST_HELD = 2;
// The characters that `names.rs` spells out.
const HIDDEN = /[\p{Cc}\u00ad\u034f\u061c\u115f\u1160\u17b4\u17b5\u180b-\u180f\u200b-\u200f\u202a-\u202e\u2060-\u206f\u2800\u3164\ufeff\uffa0\ufff0-\ufffb\u{e0000}-\u{e0fff}]|[^\S ]|^ | $|(?<= ) /gu;

const byId = (id) => document.getElementById(id);
const all = (selector, root = document) => [...root.querySelectorAll(selector)];
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

function make(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

function spelled(text) {
  const number = (c) => `U+${c.codePointAt(0).toString(16).toUpperCase().padStart(4, "0")}`;
  return text.replace(HIDDEN, (c) => `[${c === " " ? "blank" : number(c)}]`);
}

function human(bytes) {
  const unit = Math.min(4, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return `${unit ? (bytes / 1024 ** unit).toFixed(1) : bytes} ${["B", "KiB", "MiB", "GiB", "TiB"][unit]}`;
}

// Resolves to the request when it has ended, well or not. `fetch` gives neither documents nor progress.
function request(method, url, { body, type, onProgress, timeout = 0 }) {
  return new Promise((done) => {
    const xhr = new XMLHttpRequest();
    xhr.open(method, url);
    Object.assign(xhr, { responseType: type, timeout, onloadend: () => done(xhr) });
    if (type === "json") xhr.setRequestHeader("Accept", "application/json");
    if (onProgress) xhr.upload.onprogress = (event) => onProgress(event.loaded);
    xhr.send(body);
  });
}

// Refreshing

let shownAt = new Date();
let held = 0;

// Asks for a page, and exchanges the marked parts that it has. Tells whether it had all.
async function refresh(url = location.href) {
  const { response: page } = await request("GET", url, { type: "document", timeout: 25000 });
  const isPage = Boolean(page?.getElementById("main"));
  byId("stale").hidden = isPage;
  byId("stale").textContent = `The server does not answer. This page is from ${shownAt.toLocaleTimeString()}.`;
  if (!isPage) return true;
  shownAt = new Date();
  const parts = all("[data-live], [data-follows]").map((old) => [old, page.getElementById(old.id)]);
  for (const [old, part] of parts) if (part && !old.isEqualNode(part)) exchange(old, part);
  if (!page.getElementById("state")) byId("state")?.replaceChildren();
  return parts.every(([, part]) => part);
}

// Keeps the keyboard's place.
function exchange(old, part) {
  const controls = (root) => all("a, button, input, select, summary", root);
  const key = (it) => [it.tagName, it.getAttribute("href"), it.name, it.getAttribute("value")].join();
  const focused = old.contains(document.activeElement) && key(document.activeElement);
  old.replaceWith(part);
  controls(part).find((it) => key(it) === focused)?.focus({ preventScroll: true });
}

async function keepFresh() {
  for (;;) {
    await pause(REFRESH_MS);
    held = getSelection().isCollapsed ? 0 : held + 1;
    if (document.hidden || (held > 0 && held <= MOST_HELD)) continue;
    // Another page has come in this one's place: an outage, its end, or the login.
    if (!(await refresh())) return location.reload();
  }
}

// On pages that stand still, only the operator's sentence about health follows the cluster.
async function keepStateFresh() {
  for (;;) {
    await pause(2 * REFRESH_MS);
    if (!document.hidden) await refresh("state");
  }
}

// Uploads

class Uploads {
  waiting = [];
  running = new Set();
  troubles = [];
  files = 0;
  stored = 0;
  bytes = 0;
  sent = 0;
  // Drops whose folders are still being read.
  reading = 0;

  constructor(form) {
    this.form = form;
    this.place = new URL(form.action).searchParams;
  }

  add(file, path) {
    this.files += 1;
    this.bytes += file.size;
    this.queue({ file, path, name: (this.place.get("prefix") ?? "") + path, taken: "", sent: 0 });
  }

  // Adds the files below a dropped entry. An empty folder becomes a name that ends with a slash.
  async addEntry(entry) {
    const path = entry.fullPath.slice(1);
    try {
      if (entry.isFile) return this.add(await new Promise((done, fail) => entry.file(done, fail)), path);
      const reader = entry.createReader();
      for (let isEmpty = true; ; isEmpty = false) {
        // Each call gives 100 names at most.
        const entries = await new Promise((done, fail) => reader.readEntries(done, fail));
        if (!entries.length) return isEmpty && this.add(new File([], ""), `${path}/`);
        for (const inner of entries) await this.addEntry(inner);
      }
    } catch (error) {
      this.files += 1;
      this.troubles.push({ path, error: `It cannot be read: ${error.message}` });
      this.show(true);
    }
  }

  queue(job) {
    this.waiting.push(job);
    this.next();
  }

  next() {
    while (this.running.size < FILES_AT_ONCE && this.waiting.length) this.run(this.waiting.shift());
    this.show();
  }

  async run(job) {
    this.running.add(job);
    let exists;
    try {
      ({ exists } = await this.send(job));
      job.error = undefined;
    } catch (error) {
      job.error = error.message;
    }
    this.running.delete(job);
    job.sent = 0;
    if (exists || job.error) {
      this.troubles.push(job);
      this.show(true);
    } else {
      this.stored += 1;
      this.sent += job.file.size;
    }
    this.next();
    this.finish();
  }

  async send(job) {
    const { file, taken } = job;
    const begun = await this.post("begin", { name: job.name, taken, size: file.size, modified: file.lastModified });
    // An empty folder that exists needs no question.
    if (begun.exists) return { exists: !job.name.endsWith("/") };
    const { name, upload, part_bytes: partBytes } = begun;
    const progress = (start) => (loaded) => ((job.sent = start + loaded), this.show());
    if (!upload) return this.post("whole", { name, taken, size: file.size }, file, progress(0));
    for (let part = 1, start = 0; start < file.size; part += 1, start += partBytes) {
      if (begun.stored.includes(part)) continue;
      await this.post("part", { name, upload, part }, file.slice(start, start + partBytes), progress(start));
    }
    return this.post("complete", { name, taken, upload });
  }

  // Tries again after a broken connection, and while the store is unavailable.
  async post(step, fields, body, onProgress) {
    const query = new URLSearchParams([...this.place, ...Object.entries(fields)]);
    for (let tries = 1; ; tries += 1) {
      const { status, response } = await request("POST", `upload-${step}?${query}`, { body, type: "json", onProgress });
      if (status === 200 && response) return response;
      if (tries === TRIES || ![0, 502, 503, 504].includes(status)) {
        const broken = "No answer came: the connection broke, or the file has changed. Look whether it was stored.";
        throw new Error(response?.error ?? (status ? `A proxy answered with status ${status}.` : broken));
      }
      await pause(250 * 2 ** tries);
    }
  }

  // Settles troubles: `taken` is "replace", "both", "" for another try, or undefined to skip.
  settle(jobs, taken) {
    const settled = new Set(jobs);
    this.troubles = this.troubles.filter((job) => !settled.has(job));
    for (const job of jobs) {
      if (taken !== undefined && job.file) this.queue({ ...job, taken: taken || job.taken });
      else this.bytes -= job.file?.size ?? 0;
    }
    this.show(true);
    this.finish();
  }

  get isBusy() {
    return this.running.size > 0 || this.reading > 0;
  }

  async drop(entries) {
    this.reading += 1;
    for (const entry of entries) await this.addEntry(entry);
    this.reading -= 1;
    this.show();
    this.finish();
  }

  finish() {
    if (this.isBusy) return;
    if (!this.form.dataset.then) refresh();
    else if (this.stored && !this.troubles.length) location.assign(this.form.dataset.then);
  }

  // Draws ten times a second at most, however many files there are.
  show(withTroubles = false) {
    this.troublesChanged ||= withTroubles;
    this.timer ??= setTimeout(() => ((this.timer = undefined), this.draw()), 100);
  }

  draw() {
    const running = [...this.running];
    const sent = running.reduce((sum, job) => sum + job.sent, this.sent);
    const title = `${this.isBusy ? "Uploading" : "Uploaded"}: ${this.stored} of ${this.files} files`;
    const row = (...children) => make("li", {}, make("div", { className: "work" }, ...children));
    const named = (job) => make("bdi", {}, spelled(job.path));
    byId("uploads").hidden = false;
    if (byId("uploads-title").textContent !== title) byId("uploads-title").textContent = title;
    byId("uploads-bytes").textContent = `${human(sent)} of ${human(this.bytes)}`;
    byId("uploads").querySelector("progress").value = this.bytes ? sent / this.bytes : this.stored / this.files;
    const state = (job) => make("span", { className: "quiet" }, `${human(job.sent)} of ${human(job.file.size)}`);
    byId("uploads-running").replaceChildren(...running.map((job) => row(named(job), state(job))));
    if (!this.troublesChanged) return;
    this.troublesChanged = false;

    const rows = [];
    const kinds = [
      [this.troubles.filter((job) => !job.error), [["Replace", "replace"], ["Keep both", "both"], ["Skip"]]],
      [this.troubles.filter((job) => job.error), [["Try again", ""], ["Skip"]]],
    ];
    for (const [jobs, choices] of kinds) {
      const button = (some) => ([label, taken]) =>
        make("button", { className: "link", onclick: () => this.settle(some, taken) }, label);
      const line = (some, ...words) =>
        row(make("span", {}, ...words), make("span", { className: "actions" }, ...choices.map(button(some))));
      const alert = (text) => make("span", { className: "alert" }, text);
      if (jobs.length > 1) rows.push(line(jobs, alert(`All ${jobs.length} that ${jobs[0].error ? "failed" : "exist"}`)));
      for (const job of jobs.slice(0, MOST_TROUBLES)) {
        const why = job.error ? ` – ${spelled(job.error)}` : "";
        rows.push(line([job], alert(job.error ? "Failed: " : "Exists already: "), named(job), why));
      }
    }
    byId("uploads-troubles").replaceChildren(...rows);
  }
}

function offerUploads(form) {
  const uploads = new Uploads(form);
  for (const plain of all("[data-plain]", form)) plain.hidden = true;
  for (const button of all("[data-choose]", form)) {
    const input = make("input", { type: "file", multiple: true, webkitdirectory: button.dataset.choose === "folder" });
    input.onchange = () => {
      for (const file of input.files) uploads.add(file, file.webkitRelativePath || file.name);
      input.value = "";
    };
    Object.assign(button, { hidden: false, onclick: () => input.click() });
  }
  const mark = (isOver) => document.body.classList.toggle("dropping", isOver);
  addEventListener("dragover", (event) => (event.preventDefault(), mark(true)));
  addEventListener("dragleave", () => mark(false));
  addEventListener("drop", (event) => {
    event.preventDefault();
    mark(false);
    // The items are gone once this handler has returned.
    const entries = [...event.dataTransfer.items].map((item) => item.webkitGetAsEntry()).filter(Boolean);
    if (entries.length) uploads.drop(entries);
  });
  addEventListener("beforeunload", (event) => uploads.isBusy && event.preventDefault());
}

// Small helps

// Moves the code of a link from the address into the form, and names its user.
function fillLink(form) {
  const code = location.hash.slice(1);
  const user = new URLSearchParams(`user=${code.slice(0, Math.max(0, code.lastIndexOf(".")))}`).get("user");
  if (!user) return;
  history.replaceState(null, "", location.pathname);
  form.elements.link.value = code;
  form.elements.link.parentElement.hidden = true;
  form.querySelector("bdi").textContent = spelled(user);
  form.querySelector("[data-named]").hidden = false;
}

// Over plain HTTP to another machine there is no `navigator.clipboard`.
function copy(button) {
  getSelection().selectAllChildren(byId(button.dataset.copy));
  button.textContent = document.execCommand("copy") ? "Copied" : "Selected: copy it by hand";
}

document.documentElement.classList.add("scripted");
if (byId("upload")) offerUploads(byId("upload"));
if (byId("enter")) {
  fillLink(byId("enter"));
  addEventListener("hashchange", () => fillLink(byId("enter")));
}
if (document.querySelector("[data-live]")) keepFresh();
else if (document.querySelector("nav a[href=health]")) keepStateFresh();
for (const button of all("[data-copy]")) button.onclick = () => copy(button);
// The next round of a deletion. The pause leaves time to stop.
for (const button of all("[data-press]")) setTimeout(() => button.click(), 1000);
