import { readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { parseJson, type Logger } from '../../base/index.ts'
import { textOf } from '../../net/security/secret-file.ts'

const FILE = 'addresses.json'
/** The most addresses to store; the newest win. One live peer among them suffices, as it knows the others. */
const ADDRESSES_MAX = 256
/** Addresses per peer. A machine may return to a previous one. */
const PER_PEER_MAX = 4

const record = z.array(z.string().max(1_024)).max(ADDRESSES_MAX)

/**
 * Persists the members' recent addresses, which `PeerMembership` dials after a restart. The log has them too, but a
 * starting peer has no committed log until it finds a leader. The file is a hint: if damaged, it counts as empty.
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
    const text = await readFile(this.#path, 'utf8').catch(() => '')
    return record.safeParse(parseJson(text)).data ?? []
  }

  /** Saves each peer's addresses (newest last) in the background. Calls during a write are coalesced. */
  save(peers: readonly (readonly string[])[]): void {
    const addresses: string[] = []
    // Oldest first, so that truncation preserves each peer's newest address.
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
