// Limits the work that open pages cause. A page that took the server longer waits longer before its
// next update, and all pages of a node wait longer the more of them are open.

const MIN_PAUSE = 400;
const MAX_PAUSE_ALONE = 5000;
// Up to this number of open pages, each is paced as if it were alone.
const FEW_PAGES = 4;
// The pages beyond that number share this fraction of one processor.
const SHARE = 0.01;
// Credits form a token bucket that refills by one per pause. An update spends one to run at once.
// Routine updates leave RESERVED_CREDITS for urgent ones, and always wait if many pages are open.
const MAX_CREDITS = 8;
const RESERVED_CREDITS = 4;

// pause returns the milliseconds between two updates that each cost the given milliseconds.
export function pause(cost, pages) {
  const alone = Math.min(MAX_PAUSE_ALONE, Math.max(MIN_PAUSE, cost / SHARE));
  return alone + (Math.max(0, pages - FEW_PAGES) * cost) / SHARE;
}

// Pacer runs one update at a time, and merges the requests that arrive meanwhile.
export class Pacer {
  #update;
  #cost;
  #lastRun = performance.now();
  #credits = MAX_CREDITS;
  #wanted = null;
  #running = false;
  #timer;

  // update must not throw, and resolves to its cost. cost estimates that of the first update.
  constructor(update, cost) {
    this.#update = update;
    this.#cost = cost;
  }

  // delayed is true while an update is held back for the sake of other pages.
  get delayed() {
    return this.#wanted !== null && this.#wait() > MAX_PAUSE_ALONE;
  }

  request(pages, urgent) {
    this.#wanted = { pages, urgent: urgent || this.#wanted?.urgent };
    this.resume();
  }

  // force updates at once, on the user's demand.
  force(pages) {
    this.#credits = MAX_CREDITS;
    this.request(pages, true);
  }

  // resume schedules the requested update. A hidden page does not update.
  resume() {
    clearTimeout(this.#timer);
    if (!this.#wanted || this.#running || document.hidden) return;
    this.#timer = setTimeout(() => this.#run(), this.#wait());
  }

  #wait() {
    const { pages, urgent } = this.#wanted;
    if (urgent && this.#credits >= 1) return 0;
    if (pages <= FEW_PAGES && this.#credits >= RESERVED_CREDITS + 1) return 0;
    return this.#lastRun + pause(this.#cost, pages) - performance.now();
  }

  async #run() {
    const earned = (performance.now() - this.#lastRun) / pause(this.#cost, this.#wanted.pages);
    // While the reserve is low, routine updates cost no credit, so that the reserve can refill.
    const free = this.#credits < RESERVED_CREDITS && !this.#wanted.urgent;
    this.#credits = Math.min(MAX_CREDITS, this.#credits + earned) - (free ? 0 : 1);
    this.#wanted = null;
    this.#running = true;
    this.#cost = await this.#update();
    this.#running = false;
    this.#lastRun = performance.now();
    this.resume();
  }
}
