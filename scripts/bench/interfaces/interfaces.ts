import assert from 'node:assert/strict'
import { messageOf } from '../../../src/base/caught-value.ts'
import { ms, type Figures } from '../figures.ts'
import { CASES } from './all-cases.ts'
import { BASELINES } from './baselines.ts'
import { fresh, on, sizeOf, type Case } from './case.ts'
import { costOf, type Cost } from './cost.ts'
import { Lab } from './lab.ts'

export interface InterfacesOptions {
  match?: RegExp
  mesh: number[]
  scale: number
}

const GROWTH_MAX = 13
const OVER_LIBRARY_MAX = 2
/** Less than this cannot be told from noise, so ratios divide by at least this. A command's start varies more. */
const FLOOR = { seconds: 0.04, commandSeconds: 0.15, bytes: 64 * 2 ** 20 }
/**
 * A first run includes compilation, which would hide growth, so the usual size runs twice. A command's process is always
 * new. A case that misses a target runs again, and so does the start that all commands subtract.
 */
const RUNS = { usual: 2, large: 1, command: 1, start: 3 }

const nothing = fresh(0, '', () => {})
const START = on(nothing, (_, lab) => lab.shoal('fs', 'test', '-e', '/'))
const SQL_START = on(nothing, (_, lab) => lab.shoal('sql', 'select 1'))

/** The least processor time and the most memory of each case on one mesh. */
class Costs {
  readonly lab: Lab
  readonly #runs: number
  readonly #known = new Map<Case, Cost>()

  constructor(lab: Lab, runs: number) {
    this.#runs = runs
    this.lab = lab
  }

  /** Without the start of a command's process. */
  async of(name: string): Promise<Cost> {
    if (!isCommand(name)) return await this.#measured(caseOf(name), this.#runs)
    const cost = await this.#measured(caseOf(name), RUNS.command)
    const start = await this.#measured(/^shoal (sql|types)/.test(name) ? SQL_START : START, RUNS.start)
    return {
      seconds: Math.max(0, cost.seconds - start.seconds),
      bytes: Math.max(0, cost.bytes - start.bytes),
    }
  }

  async runAgain(each: Case): Promise<Cost> {
    const cost = await costOf(each, this.lab)
    const { seconds, bytes } = this.#known.get(each) ?? cost
    const best = { seconds: Math.min(seconds, cost.seconds), bytes: Math.max(bytes, cost.bytes) }
    this.#known.set(each, best)
    return best
  }

  async #measured(each: Case, runs: number): Promise<Cost> {
    const known = this.#known.get(each)
    if (known !== undefined) return known
    for (let run = 1; run < runs; run++) await this.runAgain(each)
    return await this.runAgain(each)
  }
}

/** Runs each interface at a usual size and at ten times that, on a mesh for each size. */
export async function interfaces(figures: Figures, options: InterfacesOptions): Promise<void> {
  const { match, scale } = options
  const [peers = 3, workers = 1] = options.mesh
  await using usualLab = await Lab.start(peers, workers, scale)
  await using largeLab = await Lab.start(peers, workers, 10 * scale)
  const [usual, large] = [new Costs(usualLab, RUNS.usual), new Costs(largeLab, RUNS.large)]
  for (const name of Object.keys(CASES).filter(each => match?.test(each) ?? true)) {
    try {
      await reportGrowth(figures, name, usual, large)
      await reportBaseline(figures, name, large)
    } catch (error) {
      console.error(`  ${name} has failed: ${messageOf(error)}`)
      figures.add({ name, value: 'failed', score: Infinity, target: { atMost: GROWTH_MAX } })
      process.exitCode = 1
    }
  }
}

async function reportGrowth(figures: Figures, name: string, usual: Costs, large: Costs): Promise<void> {
  const { input } = caseOf(name)
  const before = await usual.of(name)
  const growthOf = ({ seconds }: Cost): number => seconds / Math.max(before.seconds, floorSeconds(name))
  if (growthOf(await large.of(name)) > GROWTH_MAX) await large.runAgain(caseOf(name))
  const after = await large.of(name)
  const memoryGrowth = after.bytes / Math.max(before.bytes, FLOOR.bytes)
  const [was, is] = [before, after].map(({ bytes }) => Math.round(bytes / 2 ** 20))
  figures.add({
    name: `${name}, ${sizeOf(input, usual.lab).toLocaleString('en')} ${input.unit}`,
    value:
      `${ms(1000 * before.seconds)} → ${ms(1000 * after.seconds)} (${growthOf(after).toFixed(1)}×), ` +
      `${was} → ${is} MiB (${memoryGrowth.toFixed(1)}×)`,
    score: Math.max(growthOf(after), memoryGrowth),
    target: { atMost: GROWTH_MAX },
  })
}

/** Compares at the larger size. Only commands and routes have a target, and only against the library. */
async function reportBaseline(figures: Figures, name: string, large: Costs): Promise<void> {
  const { baseline } = caseOf(name)
  if (baseline === undefined) return
  const hasTarget = /^(shoal|GET|POST|WebHDFS) /.test(name) && baseline in CASES
  const compare = async (): Promise<{ ours: number; theirs: number; score: number }> => {
    const [ours, theirs] = [(await large.of(name)).seconds, (await large.of(baseline)).seconds]
    return { ours, theirs, score: ours / Math.max(theirs, floorSeconds(name)) }
  }
  if (hasTarget && (await compare()).score > OVER_LIBRARY_MAX)
    for (const each of [name, baseline]) await large.runAgain(caseOf(each))
  const { ours, theirs, score } = await compare()
  figures.add({
    name: `${name}, ten times`,
    value: ms(1000 * ours),
    against: `${baseline} ${ms(1000 * theirs)}`,
    score,
    ...(hasTarget && { target: { atMost: OVER_LIBRARY_MAX } }),
  })
}

function caseOf(name: string): Case {
  const found = CASES[name] ?? BASELINES[name]
  assert(found !== undefined, `there is no case ${name}`)
  return found
}

function isCommand(name: string): boolean {
  return name.startsWith('shoal ')
}

function floorSeconds(name: string): number {
  return isCommand(name) ? FLOOR.commandSeconds : FLOOR.seconds
}
