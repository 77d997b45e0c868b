import { readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import type { Logger } from '../../base/index.ts'
import { textOf } from '../../net/security/secret-file.ts'

const FILE = 'addresses.json'
/** How many addresses are stored, the latest. One living peer among them is enough, as it knows the others. */
const ADDRESSES_MAX = 256
/** Addresses stored of each peer: a machine may go back to the one before. */
const PER_PEER_MAX = 4

const record = z.array(z.string().max(1_024)).max(ADDRESSES_MAX)

/**
 * Stores where this peer and the other members listen and listened lately. The log has the present addresses too, but a
 * peer that starts has no committed log before it has found a leader. It is only a hint: a lost or damaged file counts as
 * empty.
 */
export class KnownAddresses implements AsyncDisposable {
  readonly #path: string
  readonly #log: Logger
  #saved = ''
  #wanted = ''
  #writing: Promise<void> | undefined

  constructor(directory: string, log: Logger) {
    this.#path = join(directory, FILE)
    this.#log = log
  }

  async read(): Promise<string[]> {
    try {
      const parsed = record.safeParse(JSON.parse(await readFile(this.#path, 'utf8')))
      return parsed.success ? parsed.data : []
    } catch {
      return []
    }
  }

  /**
   * Stores the addresses of each peer, its newest last, later. While one write is under way, only the newest list waits.
   */
  save(peers: readonly (readonly string[])[]): void {
    const addresses: string[] = []
    // Old ones first, so that of many peers each keeps its newest.
    for (let back = PER_PEER_MAX; back > 0; back--) addresses.push(...peers.flatMap(of => of.at(-back) ?? []))
    // An empty list does not replace the last one.
    if (addresses.length === 0) return
    this.#wanted = JSON.stringify(addresses.slice(-ADDRESSES_MAX))
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#writing
  }

  async #write(): Promise<void> {
    while (this.#wanted !== this.#saved) {
      const text = this.#wanted
      try {
        await writeFile(`${this.#path}.new`, text, { mode: 0o600 })
        await rename(`${this.#path}.new`, this.#path)
      } catch (error) {
        this.#log.warn(
          { path: this.#path, reason: textOf(error) },
          'the addresses of other peers could not be saved',
        )
      }
      this.#saved = text
    }
  }
}
