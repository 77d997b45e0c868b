import { join } from 'node:path'
import { z } from 'zod'
import { nodeOf } from '../../../test/support/releases/own-node.ts'
import { CHECKOUT } from '../bench-mesh.ts'
import { CLIENT, keptLab, Lab, trafficAt, type LabOptions, type PeerOptions } from '../network/lab.ts'
import type { Reply, Request } from './client-main.ts'
import { HostProcess } from './host-process.ts'
import type { Input } from './inputs.ts'

const WORKER_MEMORY_GB = 2

const setup = z.object({
  name: z.string(),
  /** The `shoal` command of a release. @default that of this checkout */
  program: z.string().optional(),
  machines: z.int(),
  /** How many of the machines are temporary peers. */
  temporary: z.int().optional(),
  /** Of each machine. */
  workers: z.int(),
  /** The planner takes each worker for this many, each with the same memory. @default 1 */
  plannedWorkers: z.int().optional(),
  /** Each worker adds 1 / slowdown of a core to the quota of its machine. Without it, there are no quotas. */
  slowdown: z.number().optional(),
})
export type Setup = z.infer<typeof setup>

export const keptContender = z.object({ setup, lab: keptLab })
export type KeptContender = z.infer<typeof keptContender>

/** One run of a job. Its elapsed times, including those of its steps, are already divided by the slowdown. */
export interface Measurement extends Reply {
  /** The processor time of the machines, without the client's. It is 0 without quotas. */
  processorMs: number
  clientMs: number
  /** The elapsed time multiplied by the number of workers. */
  availableMs: number
  /** By all hosts, with the headers of packets. */
  sentBytes: number
  /** Of all its jobs, without repeated attempts. */
  tasks: number
}

/** A mesh of one build in a lab of its own. Its client is a process of that build too, because the client plans queries. */
export class Contender implements Disposable {
  readonly setup: Setup
  readonly lab: Lab
  #client: HostProcess<Request, Reply> | undefined

  private constructor(given: Setup, lab: Lab) {
    this.setup = given
    this.lab = lab
  }

  static async start(
    given: Setup,
    { hasRates = false }: Pick<LabOptions, 'hasRates'> = {},
  ): Promise<Contender> {
    using stack = new DisposableStack()
    const lab = new Lab({ hasRates, hasQuotas: given.slowdown !== undefined })
    const contender = stack.use(new Contender(given, lab))
    lab.open()
    while (lab.peers < given.machines) await lab.addPeer(contender.#peerOptions(lab.peers + 1))
    await contender.ask({ kind: 'settle' })
    stack.move()
    return contender
  }

  static reopen(kept: KeptContender): Contender {
    return new Contender(kept.setup, Lab.reopen(kept.lab))
  }

  keep(): KeptContender {
    return { setup: this.setup, lab: this.lab.keep() }
  }

  get name(): string {
    return this.setup.name
  }

  get program(): string {
    return this.setup.program ?? CHECKOUT.program
  }

  /** Of all machines. */
  get workers(): number {
    return this.setup.machines * this.setup.workers
  }

  async ask(request: Request): Promise<Reply> {
    this.#client ??= new HostProcess(
      `the client of ${this.name}`,
      this.lab.fork(
        CLIENT,
        [join(import.meta.dirname, 'client-main.ts'), this.program, String(this.setup.plannedWorkers ?? 1)],
        nodeOf(this.program),
      ),
    )
    return await this.#client.ask(request)
  }

  /** Stores the inputs that the mesh lacks, waits for their replicas, and starts the workers. */
  async prepare(inputs: Iterable<Input>): Promise<void> {
    for (const { path, table, file } of inputs) {
      if ((await this.ask({ kind: 'has', path })).value === true) continue
      const source = { file: await file() }
      await this.ask(
        table === undefined
          ? { kind: 'upload', ...source, path }
          : { kind: 'create table', ...source, table },
      )
    }
    await this.ask({ kind: 'settle' })
    await this.ask({ kind: 'warm up', workers: this.workers })
  }

  /** Runs some work with the quotas on. */
  async measure(work: () => Promise<Reply>): Promise<Measurement> {
    const { slowdown = 1 } = this.setup
    const before = this.#counters()
    this.setQuotas(true)
    const reply = await work().finally(() => this.setQuotas(false))
    const after = this.#counters()
    const { value: tasks } = await this.ask({ kind: 'tasks', jobIds: reply.steps.map(({ jobId }) => jobId) })
    return {
      ...reply,
      tasks: Number(tasks),
      tookMs: reply.tookMs / slowdown,
      steps: reply.steps.map(({ startMs, endMs, ...step }) => ({
        ...step,
        startMs: startMs / slowdown,
        endMs: endMs / slowdown,
      })),
      availableMs: (this.workers * reply.tookMs) / slowdown,
      processorMs: after.processorMs - before.processorMs,
      clientMs: after.clientMs - before.clientMs,
      sentBytes: after.sentBytes - before.sentBytes,
    }
  }

  setQuotas(isOn: boolean): void {
    const { slowdown, workers } = this.setup
    if (slowdown === undefined) return
    const core = isOn ? 1 / slowdown : Infinity
    this.lab.cgroupOf(CLIENT).limit(core)
    for (const cgroup of this.lab.peerHosts.map(host => this.lab.cgroupOf(host))) {
      // Otherwise a single task would run as fast as all cores of its machine together.
      if (workers > 1) cgroup.limitEach(core)
      cgroup.limit(workers * core)
    }
  }

  /** The new peers run the build's sources as they are now. */
  async restart(): Promise<void> {
    await this.lab.restartPeers(host => this.#peerOptions(host))
    await this.ask({ kind: 'settle' })
  }

  [Symbol.dispose](): void {
    this.#client?.[Symbol.dispose]()
    this.lab[Symbol.dispose]()
  }

  #peerOptions(host: number): PeerOptions {
    const { machines, temporary = 0, workers } = this.setup
    const flags = ['--memory', `${workers * WORKER_MEMORY_GB}gb`, '--no-http', '--no-mdns']
    if (host > machines - temporary) flags.push('--temporary')
    return { program: this.program, workers, flags }
  }

  #counters(): Pick<Measurement, 'processorMs' | 'clientMs' | 'sentBytes'> {
    const usedMs = (host: number): number =>
      this.setup.slowdown === undefined ? 0 : this.lab.cgroupOf(host).usedMs()
    return {
      processorMs: this.lab.peerHosts.reduce((sum, host) => sum + usedMs(host), 0),
      clientMs: usedMs(CLIENT),
      sentBytes: trafficAt(this.lab.switch).reduce((sum, { sentBytes }) => sum + sentBytes, 0),
    }
  }
}
