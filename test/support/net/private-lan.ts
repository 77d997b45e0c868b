import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'

/**
 * An isolated LAN, built from network namespaces inside a user namespace, so it needs no root. The hosts have no
 * default route. Each is kept alive by a child process that exits with this process.
 */
export class PrivateLan implements Disposable {
  readonly #holders: ChildProcess[] = []

  static isPossible(): boolean {
    const script = 'ip link add name br0 type bridge && ip link add name v0 type veth && nsenter --version'
    return spawnSync('unshare', ['-rn', 'sh', '-c', script], { timeout: 10_000 }).status === 0
  }

  /** The hosts are numbered from 1, and have no address yet. */
  static async create(hosts: number): Promise<PrivateLan> {
    const lan = new PrivateLan()
    await lan.#hold(['unshare', '-rn'])
    lan.#ip(0, 'link add name br0 up type bridge')
    for (let host = 1; host <= hosts; host++) {
      const pid = await lan.#hold([...lan.on(0), 'unshare', '-n'])
      lan.#ip(0, `link add name h${host} up master br0 type veth peer name eth0 netns ${pid}`)
      lan.#ip(host, 'link set lo up')
      lan.#ip(host, 'link set eth0 up')
    }
    return lan
  }

  /** The command prefix that runs a program on a host. */
  on(host: number): string[] {
    return ['nsenter', '-t', String(this.#holders[host]!.pid), '-U', '-n', '--preserve-credentials']
  }

  /** Replaces the address of a host, in a /24 subnet. */
  setAddress(host: number, address: string): void {
    this.#ip(host, '-4 address flush dev eth0')
    this.#ip(host, `address add ${address}/24 dev eth0`)
  }

  /** Runs a command on a host. @returns its stdout */
  run(host: number, command: readonly string[]): string {
    const [program, ...words] = [...this.on(host), ...command]
    return execFileSync(program!, words, { encoding: 'utf8', timeout: 10_000 })
  }

  [Symbol.dispose](): void {
    for (const holder of this.#holders) holder.kill('SIGKILL')
  }

  #ip(host: number, command: string): void {
    this.run(host, ['ip', ...command.split(' ')])
  }

  async #hold([program, ...words]: readonly string[]): Promise<number> {
    const holder = spawn(program!, [...words, 'sh', '-c', 'echo; exec cat'])
    this.#holders.push(holder)
    await once(holder.stdout, 'data', { signal: AbortSignal.timeout(30_000) })
    return holder.pid!
  }
}
