import { execFileSync, spawn, type ChildProcessByStdio } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'

const SHOAL = fileURLToPath(new URL('../../../bin/shoal.js', import.meta.url))
const SUBNET = '10.77.0'
const PORT = 4001
/** The host of the client. Peer pN is on host N. */
export const CLIENT = 200
/** Ends a process that the benchmark could not end, because it was killed itself. */
const LIFETIME_SECONDS = 1800

export function addressOf(host: number): string {
  return `${SUBNET}.${host}`
}

/**
 * Hosts in network namespaces, on a switch that has a namespace of its own. Nothing leads from there to this machine's
 * network. Each host has one link, with a rate in each direction.
 */
export class Lab implements Disposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'shoal-lab-'))
  readonly switch = `shoal-lab-${process.pid}`
  readonly #hosts: number[] = []
  readonly #namespaces: string[] = []
  readonly #removeNow = (): void => this[Symbol.dispose]()

  /** Why this machine cannot have a lab, if so. */
  static obstacle(): string | undefined {
    if (process.platform !== 'linux') return 'it needs Linux, for network namespaces'
    if (process.getuid?.() !== 0) return 'it needs root, to create network namespaces'
    try {
      using lab = new Lab()
      lab.open()
      lab.setRate('20mbit')
      return undefined
    } catch (error) {
      return `it needs \`ip\` and \`tc\` (iproute2), and the right to use them: ${String(error)}`
    }
  }

  /** Creates the switch and the client's host. */
  open(): void {
    process.once('exit', this.#removeNow)
    this.#addNamespace(this.switch)
    run(`ip -n ${this.switch} link add switch up type bridge`)
    this.#addHost(CLIENT)
  }

  get peers(): number {
    return this.#hosts.length - 1
  }

  /** Adds a host, and resolves when its peer serves. */
  async addPeer(): Promise<void> {
    const host = this.peers + 1
    this.#addHost(host)
    const name = `p${host}`
    const files = ['--data', join(this.directory, name), '--log', join(this.directory, `${name}.log`)]
    const options = ['--name', name, '--host', name, '--workers', '1', '--listen', `0.0.0.0:${PORT}`]
    const joining = host === 1 ? [] : ['--join', `${addressOf(1)}:${PORT}`, '--mesh-key', this.#keyFile]
    const peer = this.start(host, [SHOAL, 'peer', ...files, ...options, ...joining])
    await Promise.race([
      once(peer.stdout, 'data'),
      once(peer, 'exit').then(([code]) => Promise.reject(new Error(`${name} ended with ${code}`))),
    ])
  }

  /** Starts Node on a host. Programs there attach to p2. */
  start(host: number, args: readonly string[]): ChildProcessByStdio<null, Readable, null> {
    const command = ['timeout', String(LIFETIME_SECONDS), process.execPath, ...args]
    const mesh = host === CLIENT ? { SHOAL_PEER: `${addressOf(2)}:${PORT}`, SHOAL_KEY: this.#keyFile } : {}
    return spawn('ip', ['netns', 'exec', this.#namespaceOf(host), ...command], {
      cwd: this.directory,
      env: { ...process.env, ...mesh },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
  }

  /** Runs Node on the client's host. @returns what it printed */
  async onClient(args: readonly string[]): Promise<string> {
    const child = this.start(CLIENT, args)
    const [printed, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')])
    if (code !== 0) throw new Error(`${args.join(' ')} ended with ${code}`)
    return printed
  }

  /** @param rate As `tc` takes it. A full link queues 50 ms of data, and then drops packets. */
  setRate(rate: string): void {
    const queue = `root tbf rate ${rate} burst 32k latency 50ms`
    for (const host of this.#hosts) {
      run(`tc -n ${this.#namespaceOf(host)} qdisc replace dev eth0 ${queue}`)
      run(`tc -n ${this.switch} qdisc replace dev port${host} ${queue}`)
    }
  }

  /** As a laptop that is closed: its processes stop, and its connections end without a word. */
  suspend(host: number): void {
    signalAll(this.#namespaceOf(host), 'SIGSTOP')
    run(`ip -n ${this.#namespaceOf(host)} address flush dev eth0`)
  }

  /** @param as The last part of its new address. */
  resume(host: number, as: number): void {
    this.#setAddress(host, as)
    signalAll(this.#namespaceOf(host), 'SIGCONT')
  }

  /** The lines of all peers' logs. */
  logLines(): string[] {
    return readdirSync(this.directory)
      .filter(name => name.endsWith('.log'))
      .flatMap(name => readFileSync(join(this.directory, name), 'utf8').split('\n'))
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#removeNow)
    for (const namespace of this.#namespaces.splice(0)) {
      signalAll(namespace, 'SIGKILL')
      run(`ip netns delete ${namespace}`)
    }
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 })
  }

  get #keyFile(): string {
    return join(this.directory, 'p1', 'mesh.key')
  }

  #namespaceOf(host: number): string {
    return `${this.switch}-${host}`
  }

  #addNamespace(name: string): void {
    run(`ip netns add ${name}`)
    this.#namespaces.push(name)
    run(`ip -n ${name} link set lo up`)
  }

  #addHost(host: number): void {
    const namespace = this.#namespaceOf(host)
    this.#addNamespace(namespace)
    run(`ip -n ${this.switch} link add port${host} up master switch type veth peer eth0 netns ${namespace}`)
    // Offloaded packets of 64 KiB would not fit the bucket of the rate limit.
    run(`ip -n ${namespace} link set eth0 addrgenmode none gso_max_segs 8`)
    run(`ip -n ${namespace} link set eth0 up`)
    this.#setAddress(host, host)
    this.#hosts.push(host)
  }

  #setAddress(host: number, as: number): void {
    run(`ip -n ${this.#namespaceOf(host)} address add ${addressOf(as)}/24 dev eth0 noprefixroute`)
    // The congestion control of most machines, whatever this one's is.
    run(`ip -n ${this.#namespaceOf(host)} route add ${SUBNET}.0/24 dev eth0 congctl cubic`)
  }
}

export interface Traffic {
  host: number
  sentBytes: number
  receivedBytes: number
}

const counter = z.object({ bytes: z.number() })
const linksSchema = z.array(z.object({ ifname: z.string(), stats64: z.object({ rx: counter, tx: counter }) }))

/** What the switch has counted for each host so far, with the headers of packets. */
export function trafficAt(switchName: string): Traffic[] {
  return linksSchema
    .parse(JSON.parse(run(`ip -n ${switchName} -json -stats link`)))
    .filter(({ ifname }) => ifname.startsWith('port'))
    .map(({ ifname, stats64 }) => ({
      host: Number(ifname.slice('port'.length)),
      sentBytes: stats64.rx.bytes,
      receivedBytes: stats64.tx.bytes,
    }))
}

function signalAll(namespace: string, signal: NodeJS.Signals): void {
  for (const pid of run(`ip netns pids ${namespace}`).match(/\d+/g) ?? []) {
    try {
      process.kill(Number(pid), signal)
    } catch {
      // It has ended meanwhile.
    }
  }
}

function run(command: string): string {
  const [program = '', ...args] = command.split(' ')
  return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'], timeout: 10_000 })
}
