import assert from 'node:assert/strict'
import type { Cost, Engine } from './engine.ts'
import { WORKLOADS, writeInputs, type JobName, type Order } from './workloads.ts'

/** Sums of fractions in another order differ in their last digits. */
const TOLERANCE = 1e-8

/** One job with its input files. Every engine that runs it must give the answer of the first. */
export class Trial<O extends { job: string } = Order> implements Disposable {
  readonly order: O
  readonly #files: Disposable | undefined
  #expected: number[] | undefined

  /** @param files The inputs, if they end with the trial. */
  constructor(order: O, files?: Disposable) {
    this.order = order
    this.#files = files
  }

  static async prepare(job: JobName, part: number, partitions?: number): Promise<Trial> {
    using files = new DisposableStack()
    const size = Math.ceil(WORKLOADS[job].size * part)
    const inputs = await writeInputs(job, size, files)
    return new Trial({ job, size, inputs, output: '/sorted', partitions }, files.move())
  }

  async run(engine: Engine<O>): Promise<Cost> {
    const { answer, ...cost } = await engine.run(this.order)
    const expected = (this.#expected ??= answer)
    assert.ok(
      agrees(answer, expected),
      `${this.order.job}: ${engine.name} gives ${answer.join()}, not ${expected.join()}`,
    )
    return cost
  }

  [Symbol.dispose](): void {
    this.#files?.[Symbol.dispose]()
  }
}

function agrees(answer: readonly number[], expected: readonly number[]): boolean {
  const isNear = (number: number, i: number): boolean =>
    Number.isSafeInteger(number) ? answer[i] === number : Math.abs(answer[i]! / number - 1) < TOLERANCE
  return answer.length === expected.length && expected.every(isNear)
}
