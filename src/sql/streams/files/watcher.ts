import { splitPattern } from '../../../base/paths/glob.ts'
import type { Revision } from '../../../base/revision.ts'
import { sleep } from '../../../base/time/deadline.ts'
import type { Inbox } from './inbox.ts'
import { requestsPath } from './requests.ts'
import type { Listing } from './unprocessed.ts'
import { warningOfSkipped } from '../../../rdd/plan/inputs/skipped-files.ts'

/** The least pause between two polls, also as a multiple of the listing's duration, and the longest. */
const POLL = { minMs: 1_000, factor: 20, maxMs: 300_000 }
const SKIPPED_ADVICE = `rename them, or give another newFiles() a pattern such as 'DIRECTORY/_*'`

/** Lists a pattern, and waits for changes. A directory of the mesh is watched, and other storage is polled. */
export class Watcher {
  readonly #inbox: Inbox
  readonly #directory: string
  readonly #requestsDirectory: string
  /** Undefined if the pattern is polled. */
  #filesRevision: Revision | undefined
  #requestsRevision: Revision | undefined
  #listingMs = 0
  #hasWarned = false

  constructor(inbox: Inbox) {
    this.#inbox = inbox
    this.#directory = splitPattern(inbox.pattern).directory
    this.#requestsDirectory = requestsPath(inbox.options.checkpoint)
  }

  /** Call it before the first listing, so that a file that arrives during that ends the first wait. */
  async start(): Promise<void> {
    const { store } = this.#inbox.files
    const { signal } = this.#inbox.options
    this.#requestsRevision = await store.watch(this.#requestsDirectory, undefined, { signal })
    if (this.#directory.startsWith('/'))
      this.#filesRevision = await store.watch(this.#directory, undefined, { signal })
  }

  async list(scope: 'all' | 'changed'): Promise<Listing> {
    const { pattern, versions, options, retry } = this.#inbox
    const changed = scope === 'all' ? undefined : this.#filesRevision?.changed
    return await retry(async () => {
      const startMs = performance.now()
      const files = await warningOfSkipped(
        skip => versions.list(pattern, { ...skip, signal: options.signal, changed }),
        text => this.#warnOnce(text),
        SKIPPED_ADVICE,
      )
      this.#listingMs = performance.now() - startMs
      return { files, changed }
    })
  }

  /** Waits until files may have changed, or `shoal streams` may have stored a request. */
  async wait(): Promise<'files' | 'requests'> {
    const { files, options } = this.#inbox
    const stop = new AbortController()
    const signal = AbortSignal.any([stop.signal, options.signal ?? []].flat())
    try {
      const requests = files.store.watch(this.#requestsDirectory, this.#requestsRevision, { signal })
      // Only the first revision is taken. The next wait reports the other change again.
      const first = await Promise.race([
        requests.then(revision => ({ kind: 'requests', revision }) as const),
        this.#nextFilesRevision(signal).then(revision => ({ kind: 'files', revision }) as const),
      ])
      if (first.kind === 'files') this.#filesRevision = first.revision
      else this.#requestsRevision = first.revision
      return first.kind
    } finally {
      stop.abort()
    }
  }

  /** An empty listing may come from a mistyped directory. */
  async warnIfMissing(): Promise<void> {
    const { files, options, warn } = this.#inbox
    const [, parent, name] = /^(\/|.*[^/]\/)([^/]+)$/s.exec(this.#directory) ?? []
    if (parent === undefined || name === undefined) return
    const names = await files.namesIn(parent, Infinity, { signal: options.signal })
    if (!names.includes(name)) warn(`newFiles() finds no ${this.#directory}, so it has no files`)
  }

  /** Each listing finds the skipped files again. */
  #warnOnce(text: string): void {
    if (!this.#hasWarned) this.#inbox.warn(text)
    this.#hasWarned = true
  }

  async #nextFilesRevision(signal: AbortSignal): Promise<Revision | undefined> {
    if (this.#filesRevision !== undefined)
      return await this.#inbox.files.store.watch(this.#directory, this.#filesRevision, { signal })
    await sleep(Math.min(POLL.maxMs, Math.max(POLL.minMs, POLL.factor * this.#listingMs)), { signal })
    return undefined
  }
}
