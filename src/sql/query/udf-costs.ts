import { createHash } from 'node:crypto'
import { LRUCache } from 'lru-cache'
import type { FreezeEnvironment } from '../../rdd/lineage/freeze.ts'
import type { QuerySettings } from '../../rdd/plan/fragment.ts'
import { UBIGINT } from '../../rows/types/data-type.ts'
import { TRY_PREFIX } from '../duckdb/sql-text.ts'
import { expressionsIn, fromsIn, type Query } from '../parser/tree.ts'
import { calledName } from '../parser/nodes.ts'
import { bytesOfAll, type PlannerContext } from '../planner/planner-context.ts'
import { tablesOf } from '../planner/steps/loads.ts'
import { StepRunner, type ActionContext } from '../planner/steps/step-runner.ts'
import { wholeStep, type Input } from '../planner/steps/step.ts'
import type { QueryFunctions } from '../udf/query-functions.ts'

/** Recent trials that found nothing costly, so that a repeated query needs none. */
const cheap = new LRUCache<string, true>({ max: 1_000, ttl: 60_000 })

export interface CostSpec {
  environment: FreezeEnvironment
  settings: QuerySettings
  /** The udfs that may be costly, to judge by their source. */
  timedUdfs: QueryFunctions['captured']
}

/** Finds out whether the udfs of one query take long enough to be worth all workers. */
export class UdfCosts {
  readonly #spec: CostSpec
  readonly #action: ActionContext
  readonly #timed: ReadonlySet<string>
  #isCostly = false

  constructor(spec: CostSpec, action: ActionContext) {
    this.#spec = spec
    this.#action = action
    this.#timed = new Set(spec.timedUdfs.flatMap(({ name }) => [name, TRY_PREFIX + name]))
  }

  mayBeCostly(query: Query): boolean {
    if (this.#timed.size === 0 || fromsIn(query).every(({ type }) => type === 'EMPTY')) return false
    return expressionsIn(query).some(each => this.#timed.has(calledName(each)))
  }

  /** May run a trial of this part of the query. Once one part is costly, all count as costly. False in a dry run. */
  async isCostly(query: Query, inputs: Input[], { binder, runner }: PlannerContext): Promise<boolean> {
    if (this.#isCostly || !this.#action.runsJobs) return this.#isCostly
    const { environment, settings } = this.#spec
    const { functions: udfs = [], values } = settings
    const sql = `SELECT max(hash(*COLUMNS(*))) FROM (${await binder.print(query)})`
    const magnitude = Math.round(Math.log2(bytesOfAll(inputs)))
    const traits = [
      sql,
      magnitude,
      this.#spec.timedUdfs.map(({ fn }) => fn.hash),
      inputs.map(each => tablesOf(each.relation)),
    ]
    const key = createHash('sha256').update(JSON.stringify(traits)).update(values).digest('hex')
    if (cheap.has(key)) return false
    const functions = udfs.map(udf => (this.#timed.has(udf.name) ? { ...udf, isTimed: true as const } : udf))
    const trial = new StepRunner(environment, { ...settings, functions }, this.#action)
    const step = wholeStep('a trial of its udfs', sql, [{ name: 'hash', type: UBIGINT }], inputs)
    this.#isCostly = (await trial.rowsOf<boolean>(step, 'udf trial'))?.[0] === true
    runner.reports.push(...trial.reports)
    if (!this.#isCostly) cheap.set(key, true)
    return this.#isCostly
  }
}
