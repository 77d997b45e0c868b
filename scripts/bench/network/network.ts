import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import { ms, timeMs, type Figures } from '../figures.ts'
import { tpchOnSlowLinks, type SlowLinksOptions } from '../machines/slow-links.ts'
import { Lab } from './lab.ts'

const LAB_CLIENT = fileURLToPath(new URL('lab-client.ts', import.meta.url))
const RATE = '20mbit'
/** For what is not measured. */
const FAST_RATE = '10gbit'
const MB = 1e6
/** Longer than the mesh needs to find a peer dead. */
const ASLEEP_MS = 15_000

const outcomeSchema = z.object({ tookMs: z.number(), dataBytes: z.number(), sentBytes: z.array(z.number()) })

/** Meshes on slow links. `--match` selects among `transfers`, and `tpch/q1` to `tpch/q22`. */
export async function network(figures: Figures, options: SlowLinksOptions): Promise<void> {
  const obstacle = Lab.obstacle({ hasRates: true })
  if (obstacle !== undefined) return console.log(`  skipped: ${obstacle}`)
  if (options.match?.test('transfers') ?? true) await transfers(figures)
  await tpchOnSlowLinks(figures, options)
}

/** A mesh that grows from 3 to 9 hosts. Times are in T, which plain TCP needs for the data over one link. */
async function transfers(figures: Figures): Promise<void> {
  using lab = new Lab({ hasRates: true })
  lab.open()
  const bench = new LabBench(lab, figures)
  await bench.growTo(3)
  await bench.transfer('broadcast', 12 * MB, 1.8)
  await bench.wakeElsewhere(3, 33)
  await bench.growTo(6)
  await bench.transfer('parallelize', 6 * MB, 1.5)
  await bench.transfer('parallelize', 30 * MB, 1.5)
  await bench.transfer('put', 24 * MB, 1.2)
  await bench.growTo(9)
  await bench.transfer('broadcast', 12 * MB, 1.8)
  await bench.join()
  await bench.repairWithout([8, 9])
  bench.addAlarms()
}

class LabBench {
  readonly #lab: Lab
  readonly #figures: Figures
  /** T, by the size of the data. */
  readonly #tcpMs = new Map<number, number>()
  #alarms = 0

  constructor(lab: Lab, figures: Figures) {
    this.#lab = lab
    this.#figures = figures
  }

  async growTo(peers: number): Promise<void> {
    this.#lab.setRate(FAST_RATE)
    while (this.#lab.peers < peers) await this.#lab.addPeer()
    await this.#step('settle', peers)
    this.#lab.setRate(RATE)
  }

  async transfer(step: string, bytes: number, atMost: number): Promise<void> {
    const tcpMs = this.#tcpMs.get(bytes) ?? (await this.#plainTcp(bytes))
    const { tookMs, sentBytes } = await this.#watchedStep(step, bytes)
    const name = `${step} of ${bytes / MB} MB, ${this.#lab.peers} peers`
    const against = `T = ${ms(tcpMs)}`
    this.#figures.add({ name, value: ms(tookMs), against, score: tookMs / tcpMs, target: { atMost } })
    this.#addBytes(`${name}: sent by the busiest host`, Math.max(...sentBytes), bytes, 1.5)
  }

  async join(): Promise<void> {
    this.#lab.setRate(FAST_RATE)
    await this.#step('tables')
    this.#lab.setRate(RATE)
    const { dataBytes, sentBytes } = await this.#watchedStep('join')
    const movedBytes = sentBytes.reduce((sum, bytes) => sum + bytes, 0)
    this.#addBytes(`SQL join, ${this.#lab.peers} peers, bytes moved`, movedBytes, dataBytes, 0.75)
  }

  async wakeElsewhere(host: number, as: number): Promise<void> {
    this.#lab.suspend(host)
    await sleep(ASLEEP_MS)
    this.#lab.resume(host, as)
    const tookMs = await timeMs(() => this.#step('back', as))
    const name = 'back after sleep, at a new address'
    this.#figures.add({ name, value: ms(tookMs), score: tookMs / 1000, target: { atMost: 10 } })
  }

  /** The repair of their replicas fills the links. */
  async repairWithout(hosts: readonly number[]): Promise<void> {
    const gone = hosts.map(host => `p${host}`)
    const before = this.#loggedAlarms(gone)
    for (const host of hosts) this.#lab.suspend(host)
    await this.#step('repair', hosts.length)
    this.#alarms += this.#loggedAlarms(gone) - before
  }

  addAlarms(): void {
    const name = 'elections and false suspicions on full links'
    this.#figures.add({ name, value: String(this.#alarms), score: this.#alarms, target: { atMost: 0 } })
  }

  #addBytes(name: string, bytes: number, dataBytes: number, atMost: number): void {
    const [value, against] = [`${(bytes / MB).toFixed(1)} MB`, `${(dataBytes / MB).toFixed(1)} MB of data`]
    this.#figures.add({ name, value, against, score: bytes / dataBytes, target: { atMost } })
  }

  async #plainTcp(bytes: number): Promise<number> {
    const sink = `const server = net.createServer(from => from.resume().on('end', () => server.close()))
      server.listen(5001, () => console.log('listening'))`
    await once(this.#lab.start(2, ['--eval', sink]).stdout, 'data')
    const { tookMs } = await this.#step('tcp', bytes)
    this.#tcpMs.set(bytes, tookMs)
    return tookMs
  }

  async #watchedStep(name: string, number?: number): Promise<z.infer<typeof outcomeSchema>> {
    const before = this.#loggedAlarms([])
    const outcome = await this.#step(name, number)
    this.#alarms += this.#loggedAlarms([]) - before
    return outcome
  }

  async #step(name: string, number = 0): Promise<z.infer<typeof outcomeSchema>> {
    const printed = await this.#lab.onClient([LAB_CLIENT, this.#lab.switch, name, String(number)])
    return outcomeSchema.parse(JSON.parse(printed))
  }

  /** Elections, and suspicions of others than these peers. */
  #loggedAlarms(gone: readonly string[]): number {
    return this.#lab
      .logLines()
      .filter(line => /this peer leads|member suspect/.test(line))
      .filter(line => !gone.some(name => line.includes(`"name":"${name}"`))).length
  }
}
