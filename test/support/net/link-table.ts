/** The faults of one direction of a link. */
export interface LinkFault {
  /** Delay in milliseconds. The order is kept. @default 0 */
  delayMs?: number
  /** The maximum additional random delay. @default 0 */
  jitterMs?: number
  /** Holds back all bytes, and the end of the stream, until it is false again. @default false */
  stall?: boolean
  /** Bytes per second. @default unlimited */
  bytesPerSecond?: number
  /** Connections between the two are reset, and new ones refused. @default false */
  cut?: boolean
}

const NONE: LinkFault = {}

/** The faults of all links between named endpoints. */
export class LinkTable {
  readonly #faults = new Map<string, Map<string, LinkFault>>()
  readonly #sentBytes = new Map<string, number>()
  readonly #listeners = new Set<() => void>()

  of(from: string, to: string): LinkFault {
    return this.#faults.get(from)?.get(to) ?? NONE
  }

  /** Replaces the faults of one link in one direction. */
  set(from: string, to: string, fault: LinkFault): void {
    this.#put(from, to, fault)
    this.#changed()
  }

  /** Replaces the faults in both directions between every endpoint in `some` and every endpoint in `others`. */
  between(some: readonly string[], others: readonly string[], fault: LinkFault): void {
    for (const a of some) {
      for (const b of others) {
        this.#put(a, b, fault)
        this.#put(b, a, fault)
      }
    }
    this.#changed()
  }

  /** The number of bytes sent so far from one endpoint to another, or to all others if `to` is omitted. */
  sentBytes(from: string, to?: string): number {
    if (to !== undefined) return this.#sentBytes.get(`${from}>${to}`) ?? 0
    const ways = [...this.#sentBytes].filter(([way]) => way.startsWith(`${from}>`))
    return ways.reduce((sum, [, bytes]) => sum + bytes, 0)
  }

  count(from: string, to: string, bytes: number): void {
    this.#sentBytes.set(`${from}>${to}`, this.sentBytes(from, to) + bytes)
  }

  /** Removes all faults. */
  heal(): void {
    this.#faults.clear()
    this.#changed()
  }

  /** Calls the listener after each change. @returns a function that unsubscribes it */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  #put(from: string, to: string, fault: LinkFault): void {
    const ways = this.#faults.get(from) ?? new Map<string, LinkFault>()
    ways.set(to, fault)
    this.#faults.set(from, ways)
  }

  #changed(): void {
    for (const listener of this.#listeners) listener()
  }
}
