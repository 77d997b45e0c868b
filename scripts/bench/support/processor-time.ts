import { readFileSync } from 'node:fs'
import { cpuSeconds, withWorkers, type BenchMesh } from '../bench-mesh.ts'
import { median, type Figures } from '../figures.ts'
import { treeSeconds } from '../peers/engine.ts'

/** Processor time of some work: this process, the commands that it runs, the peers and their workers. */
export async function processorSeconds(bench: BenchMesh, work: () => Promise<unknown>): Promise<number> {
  const pids = [process.pid, ...bench.peers.map(({ pid }) => pid)]
  const spent = (): number => pids.reduce((sum, pid) => sum + treeSeconds(pid), 0)
  const before = spent()
  await work()
  return spent() - before
}

/** Processor time of a process's main thread, which cannot use a second core. */
export function mainThreadSeconds(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e9
}

/** Resolves to how long its turn took, in ms. */
type Contender = (round: number) => Promise<number>

/**
 * Processor time of all processes that take part. On a machine with other work to do it says more than a clock does: a
 * process that waits for the processor spends none of it.
 */
export class ProcessorTime {
  readonly #bench: BenchMesh
  readonly #ours: readonly string[]
  readonly #spent = new Map<string, number[]>()

  /** @param ours Contenders that run on the peers of `bench`. Others run in this process and in processes that it starts. */
  constructor(bench: BenchMesh, ours: readonly string[]) {
    this.#bench = bench
    this.#ours = ours
  }

  /** The contenders as `interleaved` takes them; its first round does not count here either. */
  of<Name extends string>(contenders: Record<Name, Contender>): Record<Name, Contender> {
    const measured = Object.entries<Contender>(contenders).map(([name, contender]): [string, Contender] => [
      name,
      async round => {
        const before = this.#seconds(name)
        const tookMs = await contender(round)
        const spent = this.#seconds(name) - before
        if (round > 0) this.#spent.set(name, [...(this.#spent.get(name) ?? []), spent])
        return tookMs
      },
    ])
    return Object.fromEntries(measured) as Record<Name, Contender>
  }

  /** Adds one figure: what each contender spent, where `base` spent 1. */
  report(figures: Figures, name: string, base: string): void {
    const one = median(this.#spent.get(base)!)
    const shares = [...this.#spent].map(([each, spent]) => `${each} ${(median(spent) / one).toFixed(2)}`)
    figures.add({
      name: `${name}: processor time`,
      value: shares.join(', '),
      against: `${base} ${one.toFixed(2)} s`,
    })
  }

  #seconds(name: string): number {
    const peers = this.#ours.includes(name) ? this.#bench.peers : []
    // Workers that ran a program's own modules end with that program.
    const withEnded = (pid: number): number => cpuSeconds(pid, { withChildren: true })
    return peers.reduce((sum, { pid }) => sum + withWorkers(pid, withEnded), withEnded(process.pid))
  }
}
