// The console's only script: live refresh, uploads, select-all and copying. All pages work without it.
// Untrusted text is inserted only as text nodes.

const REFRESH_MS = 5000;
const MAX_CONCURRENT_UPLOADS = 3;
const MAX_ATTEMPTS = 6;
const MAX_LISTED_PROBLEMS = 20;
// The maximum number of refreshes that are skipped while the user has selected text.
const MAX_SKIPPED_REFRESHES = 2;
// The characters that `markup.rs` shows as code points.
const HIDDEN = /[\p{Cc}\u00ad\u034f\u061c\u115f\u1160\u17b4\u17b5\u180b-\u180f\u200a-\u200f\u2028-\u202e\u2060-\u206f\u2800\u3164\ufeff\uffa0\ufff0-\ufffb\u{e0000}-\u{e0fff}]|^\s|\s$|(?<= ) /gu;

const byId = (id) => document.getElementById(id);
const all = (selector, root = document) => [...root.querySelectorAll(selector)];
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

function newElement(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

function plainName(text) {
  const number = (c) => `U+${c.codePointAt(0).toString(16).toUpperCase().padStart(4, "0")}`;
  return text.replace(HIDDEN, (c) => `[${c === " " ? "blank" : number(c)}]`);
}

function human(bytes) {
  const unit = Math.min(4, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return `${unit ? (bytes / 1024 ** unit).toFixed(1) : bytes} ${["B", "KiB", "MiB", "GiB", "TiB"][unit]}`;
}

// Resolves to the finished request, even if it failed. Unlike `fetch`, XHR parses documents and reports progress.
// `signal` aborts it only until its body is sent. After that the server may act on it, so the result must be awaited.
function request(method, url, { body, type, onProgress, signal, timeout = 0 }) {
  return new Promise((done) => {
    const xhr = new XMLHttpRequest();
    xhr.open(method, url);
    Object.assign(xhr, { responseType: type, timeout, onloadend: () => done(xhr) });
    if (type === "json") xhr.setRequestHeader("Accept", "application/json");
    if (onProgress) xhr.upload.onprogress = (event) => onProgress(event.loaded);
    if (signal && body?.size) {
      const abort = () => xhr.abort();
      signal.addEventListener("abort", abort);
      xhr.upload.onloadend = () => signal.removeEventListener("abort", abort);
    }
    xhr.send(body);
  });
}

// Refreshing

let loadedAt = new Date();
let skipped = 0;

// Fetches a page and replaces the marked elements with their new versions. Returns false if the page lacks one.
async function refresh(url = location.href) {
  const { response: page } = await request("GET", url, { type: "document", timeout: 25000 });
  const isPage = Boolean(page?.getElementById("main"));
  byId("stale").hidden = isPage;
  byId("stale").textContent = `The server is not responding. This page is from ${loadedAt.toLocaleTimeString()}.`;
  if (!page?.getElementById("state")) showUnknownState();
  if (!isPage) return true;
  loadedAt = new Date();
  const parts = all("[data-live], [data-follows]").map((old) => [old, page.getElementById(old.id)]);
  for (const fold of all("details[id]")) page.getElementById(fold.id)?.toggleAttribute("open", fold.open);
  for (const [old, part] of parts) if (part && !old.isEqualNode(part)) replaceElement(old, part);
  return parts.every(([, part]) => part);
}

// An old "Safe" must not stay on the page once nothing confirms it.
function showUnknownState() {
  for (const sign of all("#state .status, #health .status")) sign.replaceWith(byId("stale-state")?.content.cloneNode(true) ?? "");
}

// Replaces an element, and preserves the keyboard focus.
function replaceElement(old, part) {
  const controls = (root) => all("a, button, input, select, summary", root);
  const key = (node) => [node.tagName, node.getAttribute("href"), node.name, node.getAttribute("value")].join();
  const focused = old.contains(document.activeElement) && key(document.activeElement);
  old.replaceWith(part);
  controls(part).find((control) => key(control) === focused)?.focus({ preventScroll: true });
}

async function keepFresh() {
  for (;;) {
    await pause(REFRESH_MS);
    skipped = getSelection().isCollapsed ? 0 : skipped + 1;
    if (document.hidden || (skipped > 0 && skipped <= MAX_SKIPPED_REFRESHES)) continue;
    // The server sent a different page: an outage has begun or ended, or the session has expired.
    if (!(await refresh())) return location.reload();
  }
}

// On pages without live elements, only the verdict in the navigation bar is refreshed.
async function keepStateFresh() {
  for (;;) {
    await pause(2 * REFRESH_MS);
    if (!document.hidden) await refresh("state");
  }
}

// Uploads

class UploadQueue {
  waiting = [];
  running = new Set();
  problems = [];
  files = 0;
  stored = 0;
  cancelled = 0;
  bytes = 0;
  sent = 0;
  // The number of drops whose folders are still being read.
  reading = 0;
  // Cancels the files that were added so far.
  cancellation = new AbortController();

  constructor(form) {
    this.form = form;
    this.target = new URL(form.action).searchParams;
  }

  add(file, path, signal = this.cancellation.signal) {
    this.files += 1;
    this.bytes += file.size;
    this.queue({ file, path, name: (this.target.get("prefix") ?? "") + path, taken: "", sent: 0, signal });
  }

  // Adds the files below a dropped entry. An empty folder becomes a name that ends with a slash.
  async addEntry(entry, signal) {
    if (signal.aborted) return;
    const path = entry.fullPath.slice(1);
    try {
      if (entry.isFile) return this.add(await new Promise((done, fail) => entry.file(done, fail)), path, signal);
      const reader = entry.createReader();
      for (let isEmpty = true; ; isEmpty = false) {
        // Each call returns at most 100 entries.
        const entries = await new Promise((done, fail) => reader.readEntries(done, fail));
        if (!entries.length) return isEmpty && this.add(new File([], ""), `${path}/`, signal);
        for (const inner of entries) await this.addEntry(inner, signal);
      }
    } catch (error) {
      this.files += 1;
      this.problems.push({ path, error: `The file cannot be read: ${error.message}` });
      this.scheduleDraw(true);
    }
  }

  queue(job) {
    this.waiting.push(job);
    this.next();
  }

  next() {
    while (this.running.size < MAX_CONCURRENT_UPLOADS && this.waiting.length) this.run(this.waiting.shift());
    this.scheduleDraw();
  }

  async run(job) {
    this.running.add(job);
    let exists;
    let isCancelled = false;
    try {
      ({ exists } = await this.send(job));
      job.error = undefined;
    } catch (error) {
      isCancelled = error === job.signal.reason;
      job.error = error.message;
    }
    this.running.delete(job);
    job.sent = 0;
    if (isCancelled) {
      this.discard(job);
    } else if (exists || job.error) {
      this.problems.push(job);
      this.scheduleDraw(true);
    } else {
      this.stored += 1;
      this.sent += job.file.size;
    }
    this.next();
    this.finish();
  }

  async send(job) {
    const { file, taken, signal } = job;
    const post = (step, fields, body, onProgress) => this.post(step, fields, { body, onProgress, signal });
    const begun = await post("begin", { name: job.name, taken, size: file.size, modified: file.lastModified });
    // Do not ask about an empty folder that already exists.
    if (begun.exists) return { exists: !job.name.endsWith("/") };
    const { name, upload, part_bytes: partBytes } = begun;
    job.started = upload && { name, upload };
    const progress = (start) => (loaded) => ((job.sent = start + loaded), this.scheduleDraw());
    if (!upload) return post("whole", { name, taken, size: file.size }, file, progress(0));
    for (let part = 1, start = 0; start < file.size; part += 1, start += partBytes) {
      if (begun.stored.includes(part)) continue;
      await post("part", { name, upload, part }, file.slice(start, start + partBytes), progress(start));
    }
    return post("complete", { name, taken, upload });
  }

  // Retries after a broken connection, and while the cluster is unavailable.
  async post(step, fields, options) {
    const query = new URLSearchParams([...this.target, ...Object.entries(fields)]);
    for (let attempt = 1; ; attempt += 1) {
      options.signal.throwIfAborted();
      const { status, response } = await request("POST", `upload-${step}?${query}`, { ...options, type: "json" });
      if (status === 200 && response) return response;
      options.signal.throwIfAborted();
      if (attempt === MAX_ATTEMPTS || ![0, 502, 503, 504].includes(status)) {
        const broken = "No response: the connection broke, or the file changed. Check whether it was stored.";
        throw new Error(response?.error ?? (status ? `A proxy responded with status ${status}.` : broken));
      }
      await pause(250 * 2 ** attempt);
    }
  }

  // Resolves failed or conflicting uploads. `taken` is "replace", "both", "" to retry, or undefined to skip.
  resolve(jobs, taken) {
    const resolved = new Set(jobs);
    this.problems = this.problems.filter((job) => !resolved.has(job));
    for (const job of jobs) {
      if (taken !== undefined && job.file) this.queue({ ...job, taken: taken || job.taken, signal: this.cancellation.signal });
      else this.skip(job);
    }
    this.scheduleDraw(true);
    this.finish();
  }

  // Stops the running and the waiting files. Stored files stay.
  cancel() {
    this.cancellation.abort();
    this.cancellation = new AbortController();
    for (const job of this.waiting.splice(0)) this.discard(job);
    this.scheduleDraw();
  }

  discard(job) {
    this.cancelled += 1;
    this.skip(job);
  }

  // The parts of a skipped file would count against the quota.
  async skip({ file, started }) {
    this.bytes -= file?.size ?? 0;
    if (!started) return;
    await request("POST", `upload-abort?${new URLSearchParams([...this.target, ...Object.entries(started)])}`, { type: "" });
    this.finish();
  }

  get isBusy() {
    return this.running.size > 0 || this.reading > 0;
  }

  async drop(entries) {
    this.reading += 1;
    const { signal } = this.cancellation;
    for (const entry of entries) await this.addEntry(entry, signal);
    this.reading -= 1;
    this.scheduleDraw();
    this.finish();
  }

  finish() {
    if (this.isBusy) return;
    if (!this.form.dataset.then) refresh();
    else if (this.stored && !this.problems.length) location.assign(this.form.dataset.then);
  }

  // Schedules a redraw. There are at most ten per second, regardless of the number of files.
  scheduleDraw(withProblems = false) {
    this.problemsChanged ||= withProblems;
    this.timer ??= setTimeout(() => ((this.timer = undefined), this.draw()), 100);
  }

  draw() {
    const running = [...this.running];
    const sent = running.reduce((sum, job) => sum + job.sent, this.sent);
    const total = `${this.files} file${this.files === 1 ? "" : "s"}`;
    const cancelled = this.cancelled ? `, ${this.cancelled} cancelled` : "";
    const title = `${this.isBusy ? "Uploading" : "Uploaded"}: ${this.stored} of ${total}${cancelled}`;
    const row = (...children) => newElement("li", {}, newElement("div", { className: "work" }, ...children));
    const named = (job) => newElement("bdi", {}, plainName(job.path));
    byId("uploads").hidden = false;
    byId("uploads-cancel").hidden = !this.isBusy;
    if (byId("uploads-title").textContent !== title) byId("uploads-title").textContent = title;
    byId("uploads-bytes").textContent = `${human(sent)} of ${human(this.bytes)}`;
    byId("uploads").querySelector("progress").value = this.bytes ? sent / this.bytes : this.stored / this.files;
    const state = (job) => newElement("span", { className: "quiet" }, `${human(job.sent)} of ${human(job.file.size)}`);
    byId("uploads-running").replaceChildren(...running.map((job) => row(named(job), state(job))));
    if (!this.problemsChanged) return;
    this.problemsChanged = false;

    const rows = [];
    const kinds = [
      [this.problems.filter((job) => !job.error), [["Replace", "replace"], ["Keep both", "both"], ["Skip"]]],
      [this.problems.filter((job) => job.error), [["Try again", ""], ["Skip"]]],
    ];
    for (const [jobs, choices] of kinds) {
      const button = (some) => ([label, taken]) =>
        newElement("button", { className: "link", onclick: () => this.resolve(some, taken) }, label);
      const actions = (some) => newElement("span", { className: "actions" }, ...choices.map(button(some)));
      const line = (some, ...words) => row(newElement("span", {}, ...words), actions(some));
      const alert = (text) => newElement("span", { className: "alert" }, text);
      const kind = jobs[0]?.error ? "failed" : "existing";
      if (jobs.length > 1) rows.push(line(jobs, alert(`All ${jobs.length} ${kind} files`)));
      for (const job of jobs.slice(0, MAX_LISTED_PROBLEMS)) {
        const reason = job.error ? ` – ${plainName(job.error)}` : "";
        rows.push(line([job], alert(job.error ? "Failed: " : "Already exists: "), named(job), reason));
      }
    }
    byId("uploads-problems").replaceChildren(...rows);
  }
}

function enableUploads(form) {
  const uploads = new UploadQueue(form);
  byId("uploads-cancel").onclick = () => uploads.cancel();
  for (const plain of all("[data-plain]", form)) plain.hidden = true;
  for (const button of all("[data-choose]", form)) {
    const webkitdirectory = button.dataset.choose === "folder";
    const input = newElement("input", { type: "file", multiple: true, webkitdirectory });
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
    // The items are only accessible until this handler returns.
    const entries = [...event.dataTransfer.items].map((item) => item.webkitGetAsEntry()).filter(Boolean);
    if (entries.length) uploads.drop(entries);
  });
  addEventListener("beforeunload", (event) => uploads.isBusy && event.preventDefault());
}

// Selection

const rowBoxes = () => all("#selection [name=chosen]");

// Updates the select-all box and the count. The style sheet shows and hides the selection bar.
function showSelection() {
  const selectAll = byId("select-all");
  if (!selectAll) return;
  const boxes = rowBoxes();
  const selected = boxes.filter((box) => box.checked).length;
  selectAll.checked = selected === boxes.length;
  selectAll.indeterminate = selected > 0 && selected < boxes.length;
  byId("selection-count").textContent = `${selected} selected`;
  byId("rename")?.toggleAttribute("hidden", selected > 1);
}

// Listens on the document, because a refresh replaces the table.
function enableSelectAll() {
  document.addEventListener("change", ({ target }) => {
    if (target.id === "select-all") for (const box of rowBoxes()) box.checked = target.checked;
    if (target.closest("#selection")) showSelection();
  });
  // Browsers restore checked boxes when the user navigates back.
  addEventListener("pageshow", showSelection);
}

// Login links and copying

// Moves the code of a login link from the URL into the form, and shows its user.
function fillLink(form) {
  const code = location.hash.slice(1);
  const user = new URLSearchParams(`user=${code.slice(0, Math.max(0, code.lastIndexOf(".")))}`).get("user");
  if (!user) return;
  history.replaceState(null, "", location.pathname);
  form.elements.link.value = code;
  form.elements.link.parentElement.hidden = true;
  form.querySelector("bdi").textContent = plainName(user);
  form.querySelector("[data-named]").hidden = false;
}

// Over plain HTTP to another machine there is no `navigator.clipboard`.
function copy(button) {
  getSelection().selectAllChildren(byId(button.dataset.copy));
  button.textContent = document.execCommand("copy") ? "Copied" : "Selected: copy it manually";
}

document.documentElement.classList.add("scripted");
if (byId("upload")) enableUploads(byId("upload"));
if (byId("names")) enableSelectAll();
if (byId("enter")) {
  fillLink(byId("enter"));
  addEventListener("hashchange", () => fillLink(byId("enter")));
}
if (document.querySelector("[data-live]")) keepFresh();
else if (document.querySelector("nav a[href=health]")) keepStateFresh();
for (const button of all("[data-copy]")) button.onclick = () => copy(button);
// Starts the next round of a change to a selection. The delay lets the user stop it.
for (const button of all("[data-press]")) {
  // A second click would drop the running round's response, and its counts.
  button.hidden = true;
  const timer = setTimeout(() => button.click(), 1000);
  addEventListener("beforeunload", () => clearTimeout(timer));
}
// A refused form is answered at the URL of its action. With the URL of its page, a reload does not send it again.
if (byId("form-error")) history.replaceState(null, "", byId("form-error").dataset.page);
