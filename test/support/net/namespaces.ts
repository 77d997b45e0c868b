import { execFileSync } from 'node:child_process'

/** Peers get 10.213.N.1, 10.213.N.2 and so on, and the host gets 10.213.N.254. N separates concurrent test runs. */
const NET = '10.213'
const HOST_PART = 254

/**
 * One network namespace per peer, on a common bridge. Packets between two peers can be dropped silently, in either
 * direction. The receiver drops them with a routing rule, which works on every kernel with namespaces. Needs root and
 * `ip`.
 */
export class Namespaces implements Disposable {
  readonly #names: string[] = []
  readonly #bridge: string
  readonly #subnet: string
  readonly #dropped = new Map<string, string>()
  /** An exit handler, so that an interrupted test run leaves no namespaces behind. */
  readonly #removeNow = (): void => this[Symbol.dispose]()

  private constructor(id: number) {
    this.#bridge = `shoal${id}`
    this.#subnet = `${NET}.${id}`
  }

  /** Tries to create a namespace. */
  static arePossible(): boolean {
    if (process.platform !== 'linux' || process.getuid?.() !== 0) return false
    try {
      using probe = Namespaces.create(1)
      probe.drop(0, 0)
      return true
    } catch {
      return false
    }
  }

  static create(count: number): Namespaces {
    const spaces = new Namespaces(1 + (process.pid % 250))
    process.once('exit', spaces.#removeNow)
    try {
      spaces.#make(count)
      return spaces
    } catch (error) {
      spaces[Symbol.dispose]()
      throw error
    }
  }

  /** The name of the namespace at a zero-based index, for `ip netns exec`. */
  name(index: number): string {
    return this.#names[index]!
  }

  address(index: number): string {
    return `${this.#subnet}.${index + 1}`
  }

  /** Drops all packets from one namespace to another, until `heal`. */
  drop(from: number, to: number): void {
    const key = `${from} ${to}`
    if (this.#dropped.has(key)) return
    const rule = `from ${this.address(from)} blackhole pref 10`
    ip(`-n ${this.name(to)} rule add ${rule}`)
    this.#dropped.set(key, `-n ${this.name(to)} rule del ${rule}`)
  }

  /** Drops packets in both directions between the two groups. */
  partition(some: readonly number[], others: readonly number[]): void {
    for (const a of some) {
      for (const b of others) {
        this.drop(a, b)
        this.drop(b, a)
      }
    }
  }

  heal(): void {
    for (const command of this.#dropped.values()) ip(command)
    this.#dropped.clear()
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#removeNow)
    for (const [i, name] of this.#names.splice(0).entries()) {
      // Delete the link explicitly, because the kernel keeps a deleted namespace while it has lingering sockets.
      quietly(`link del ${this.#bridge}v${i}`)
      quietly(`netns del ${name}`)
    }
    quietly(`link del ${this.#bridge}`)
  }

  #make(count: number): void {
    ip(`link add ${this.#bridge} type bridge`)
    ip(`addr add ${this.#subnet}.${HOST_PART}/24 dev ${this.#bridge}`)
    ip(`link set ${this.#bridge} up`)
    for (let i = 0; i < count; i++) {
      const name = `${this.#bridge}n${i}`
      const [outer, inner] = [`${this.#bridge}v${i}`, 'eth0']
      ip(`netns add ${name}`)
      this.#names.push(name)
      ip(`link add ${outer} type veth peer name ${inner} netns ${name}`)
      ip(`link set ${outer} master ${this.#bridge} up`)
      ip(`-n ${name} addr add ${this.address(i)}/24 dev ${inner}`)
      ip(`-n ${name} link set ${inner} up`)
      ip(`-n ${name} link set lo up`)
      // By default the rule for local addresses comes first. Move it back, so that drop rules take precedence.
      ip(`-n ${name} rule add pref 100 table local`)
      ip(`-n ${name} rule del pref 0`)
    }
  }
}

function ip(command: string): void {
  execFileSync('ip', command.split(' '), { stdio: ['ignore', 'ignore', 'pipe'], timeout: 10_000 })
}

function quietly(command: string): void {
  try {
    ip(command)
  } catch {
    // Already deleted, or never created.
  }
}
