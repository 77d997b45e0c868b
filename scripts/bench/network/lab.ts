import { execFileSync, spawn, type ChildProcess, type ChildProcessByStdio } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import { nodeOf } from '../../../test/support/releases/own-node.ts'
import { Cgroup } from './cgroup.ts'

const SHOAL = fileURLToPath(new URL('../../../bin/shoal.js', import.meta.url))
const SUBNET = '10.77.0'
const PORT = 4001
/** The host of the client. Peer pN is on host N. */
export const CLIENT = 200
/** Ends a process that the benchmark could not end, because it was killed itself. */
const LIFETIME_SECONDS = 12 * 3_600
const PEER_START_MS = 180_000

export function addressOf(host: number): string {
  return `${SUBNET}.${host}`
}

const labOptions = z.object({
  /** `setRate` will be called. */
  hasRates: z.boolean().optional(),
  /** Each host gets a cgroup. */
  hasQuotas: z.boolean().optional(),
})
export type LabOptions = z.infer<typeof labOptions>

/** What another process needs to use a lab. */
export const keptLab = z.object({ options: labOptions, directory: z.string(), hosts: z.array(z.int()) })
export type KeptLab = z.infer<typeof keptLab>

export interface PeerOptions {
  /** The `shoal` command of a build. @default this checkout's */
  program?: string
  /** @default 1 */
  workers?: number
  /** Further options of `shoal peer`. */
  flags?: readonly string[]
}

/**
 * Hosts in network namespaces, on a switch that has a namespace of its own. Nothing leads from there to this machine's
 * network, or to another lab. Each host has one link, which may have a rate in each direction, and may have a processor quota.
 */
export class Lab implements Disposable {
  readonly directory: string
  readonly switch: string
  readonly #options: LabOptions
  readonly #hosts: number[] = []
  readonly #namespaces: string[] = []
  readonly #removeNow = (): void => this.remove()
  #isKept = false

  constructor(options: LabOptions, directory = mkdtempSync(join(tmpdir(), 'shoal-lab-'))) {
    this.#options = options
    this.directory = directory
    this.switch = basename(directory)
  }

  /** Why this machine cannot have such a lab, if so. */
  static obstacle(options: LabOptions): string | undefined {
    if (process.platform !== 'linux') return 'it needs Linux, for network namespaces'
    if (process.getuid?.() !== 0) return 'it needs root, to create network namespaces'
    try {
      using lab = new Lab(options)
      lab.open()
      if (options.hasRates) lab.setRate('20mbit')
      if (options.hasQuotas) lab.cgroupOf(CLIENT).limit(1)
      return undefined
    } catch (error) {
      const cgroups = options.hasQuotas ? ', cgroups' : ''
      return `it needs \`ip\` and \`tc\` (iproute2)${cgroups}, and the right to use them: ${String(error)}`
    }
  }

  /** A lab that another process has kept. It stays kept. */
  static reopen({ options, directory, hosts }: KeptLab): Lab {
    const lab = new Lab(options, directory)
    lab.#isKept = true
    lab.#hosts.push(...hosts)
    lab.#namespaces.push(lab.switch, ...hosts.map(host => lab.#namespaceOf(host)))
    return lab
  }

  /** Creates the switch and the client's host. */
  open(): void {
    process.once('exit', this.#removeNow)
    this.#addNamespace(this.switch)
    run(`ip -n ${this.switch} link add switch up type bridge`)
    this.#addHost(CLIENT)
  }

  /** Lets the lab and its peers outlive this process. */
  keep(): KeptLab {
    process.off('exit', this.#removeNow)
    this.#isKept = true
    return { options: this.#options, directory: this.directory, hosts: [...this.#hosts] }
  }

  get peerHosts(): number[] {
    return this.#hosts.filter(host => host !== CLIENT)
  }

  get peers(): number {
    return this.peerHosts.length
  }

  /** Adds a host, and resolves when its peer serves. */
  async addPeer(options: PeerOptions = {}): Promise<void> {
    const host = this.peers + 1
    this.#addHost(host)
    await this.#startPeer(host, options)
  }

  /** Kills all processes, and starts each peer again on its data. */
  async restartPeers(options: (host: number) => PeerOptions): Promise<void> {
    for (const host of this.#hosts) signalAll(this.#namespaceOf(host), 'SIGKILL')
    await Promise.all(this.peerHosts.map(host => this.#startPeer(host, options(host))))
  }

  /** The command that runs the command after it on a host. Programs on the client's attach to p2, or else to p1. */
  launcher(host: number): string[] {
    const peer = `${addressOf(Math.min(2, this.peers))}:${PORT}`
    const mesh = host === CLIENT ? ['env', `SHOAL_PEER=${peer}`, `SHOAL_KEY=${this.#keyFile}`] : []
    // The cgroup comes first, because `ip netns exec` hides its files.
    const cgroup = this.#options.hasQuotas ? this.cgroupOf(host).launcher : []
    return [...cgroup, 'ip', 'netns', 'exec', this.#namespaceOf(host), ...mesh]
  }

  /** Starts Node on a host. */
  start(host: number, args: readonly string[]): ChildProcessByStdio<null, Readable, null> {
    return spawn(...this.#nodeOn(host, args), { cwd: this.directory, stdio: ['ignore', 'pipe', 'inherit'] })
  }

  /** Starts Node on a host, with a channel for messages. */
  fork(host: number, args: readonly string[], node?: string): ChildProcess {
    return spawn(...this.#nodeOn(host, args, node), {
      cwd: this.directory,
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      serialization: 'advanced',
    })
  }

  /** Runs Node on the client's host. @returns what it printed */
  async onClient(args: readonly string[]): Promise<string> {
    const child = this.start(CLIENT, args)
    const [printed, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')])
    if (code !== 0) throw new Error(`${args.join(' ')} ended with ${code}`)
    return printed
  }

  /** All processes of a host, in a lab that has quotas. */
  cgroupOf(host: number): Cgroup {
    return new Cgroup(this.#namespaceOf(host))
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
    if (!this.#isKept) this.remove()
  }

  /** Ends the lab's processes, and removes all that it has created, even if it was kept. */
  remove(): void {
    process.off('exit', this.#removeNow)
    for (const namespace of this.#namespaces.splice(0)) {
      signalAll(namespace, 'SIGKILL')
      run(`ip netns delete ${namespace}`)
    }
    for (const host of this.#hosts.splice(0)) if (this.#options.hasQuotas) this.cgroupOf(host).remove()
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 })
  }

  get #keyFile(): string {
    return join(this.directory, 'p1', 'mesh.key')
  }

  #nodeOn(host: number, args: readonly string[], node = process.execPath): [command: string, args: string[]] {
    const [command = '', ...words] = this.launcher(host)
    return [command, [...words, 'timeout', String(LIFETIME_SECONDS), node, ...args]]
  }

  /** The peer shares neither a pipe nor a terminal with this process, so that it can be kept. */
  async #startPeer(host: number, { program = SHOAL, workers = 1, flags = [] }: PeerOptions): Promise<void> {
    const name = `p${host}`
    const files = ['--data', join(this.directory, name), '--log', join(this.directory, `${name}.log`)]
    const options = ['--name', name, '--host', name, '--workers', `${workers}`, '--listen', `0.0.0.0:${PORT}`]
    const joining = host === 1 ? [] : ['--join', `${addressOf(1)}:${PORT}`, '--mesh-key', this.#keyFile]
    const outputFile = join(this.directory, `${name}.out`)
    const errorFile = join(this.directory, `${name}.err`)
    const outputs = [openSync(outputFile, 'w'), openSync(errorFile, 'w')]
    const args = [program, 'peer', ...files, ...options, ...joining, ...flags]
    const peer = spawn(...this.#nodeOn(host, args, nodeOf(program)), {
      cwd: this.directory,
      stdio: ['ignore', ...outputs],
      detached: true,
    })
    peer.unref()
    for (const output of outputs) closeSync(output)
    const deadline = AbortSignal.timeout(PEER_START_MS)
    while (readFileSync(outputFile).length === 0) {
      if (deadline.aborted || peer.exitCode !== null || peer.signalCode !== null)
        throw new Error(`${name} did not start: ${readFileSync(errorFile, 'utf8')}`)
      await sleep(50)
    }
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
    if (this.#options.hasQuotas) this.cgroupOf(host).create()
    this.#hosts.push(host)
    run(`ip -n ${this.switch} link add port${host} up master switch type veth peer eth0 netns ${namespace}`)
    // Offloaded packets of 64 KiB would not fit the bucket of the rate limit.
    if (this.#options.hasRates) run(`ip -n ${namespace} link set eth0 gso_max_segs 8`)
    run(`ip -n ${namespace} link set eth0 addrgenmode none`)
    run(`ip -n ${namespace} link set eth0 up`)
    this.#setAddress(host, host)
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
