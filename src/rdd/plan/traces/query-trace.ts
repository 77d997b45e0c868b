import { z } from 'zod'
import { truncateToFit } from '../../../base/printable.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { QUERIES } from '../../config.ts'
import type { Attempt } from '../attempt.ts'
import type { Plan } from '../plan.ts'
import { shownPath } from '../remote-access.ts'

/** Describes a query for lists and reports. Execution does not depend on it. */

const count = z.int().nonnegative()
const load = { rows: count.exactOptional(), bytes: count.exactOptional() }

const queryInput = z.object({
  /** The index of the step that it comes from. Without it, `table` names the source. */
  step: count.exactOptional(),
  table: z.string().max(QUERIES.nameChars).exactOptional(),
  isBroadcast: z.boolean(),
  ...load,
})

const shortName = z.string().max(QUERIES.columnChars)

const computedColumn = z.object({
  /** Absent for an expression without a name, such as the argument of an aggregate. */
  name: shortName.exactOptional(),
  /** The functions that it calls, other than udfs and operators. */
  calls: z.array(shortName).max(QUERIES.columnsMax),
})
export type ComputedColumn = z.infer<typeof computedColumn>

const frameLine = z.object({
  /** Such as 'scan', 'filter' or 'join'. For a column it is 'project'. */
  operator: shortName,
  /** Where the program called the method, as "job.ts:12". */
  site: z.string().max(QUERIES.nameChars),
  /** The column that it defines, with the methods that compute it. */
  column: computedColumn.exactOptional(),
})
export type FrameLine = z.infer<typeof frameLine>

/** `rows` and `bytes` are its output, once it has run. */
const queryStep = z.object({
  /** How its input is divided among its tasks, such as 'in place' or 'by key'. */
  how: z.string().max(QUERIES.nameChars),
  /** What it does, such as 'scan' and 'join'. */
  operations: z.array(z.string().max(QUERIES.nameChars)).max(QUERIES.operatorsMax).exactOptional(),
  /** The columns that it computes. Those that call functions come first. */
  computes: z.array(computedColumn).max(QUERIES.columnsMax).exactOptional(),
  /** A description of its rows, or why it is a single task. */
  what: z.string().max(QUERIES.nameChars),
  /** The number of its tasks. */
  tasks: count,
  /** The steps and tables that it reads. */
  inputs: z.array(queryInput).max(QUERIES.inputsMax),
  ...load,
})
export type QueryStep = z.infer<typeof queryStep>

/** In the event `job-started`: the steps that are planned so far, each after those that it reads. */
export const queryPlan = z.object({
  text: z.string().max(QUERIES.textChars),
  /** The text runs without the program's parameters, functions and names. */
  isStandalone: z.boolean().exactOptional(),
  /** The calls that built a DataFrame, such as "where() at job.ts:12", each after its inputs. */
  frameSteps: z.array(z.string().max(QUERIES.nameChars)).max(QUERIES.stepsMax).exactOptional(),
  /** The lines of a DataFrame that ask for each operator and computed column. */
  frameLines: z.array(frameLine).max(QUERIES.stepsMax).exactOptional(),
  steps: z.array(queryStep).max(QUERIES.stepsMax),
  /** The rows and bytes of the job's result are the output of this step. */
  resultStep: count.exactOptional(),
})
export type QueryPlan = z.infer<typeof queryPlan>

/** In the record of each job of a query. All peers store it, so it is short. */
export const jobQuery = z.object({
  /** The same for all jobs of the query. */
  id: z.string().max(QUERIES.nameChars),
  /** The start of the SQL text on one line, or the action and line of a DataFrame. */
  text: z.string().max(QUERIES.nameChars),
  /** How long before this job the query began. */
  leadMs: count,
  /** From `setJobGroup`. */
  group: z.string().max(QUERIES.nameChars).exactOptional(),
  /** The step that the job runs. */
  step: count.exactOptional(),
  /** The number of tasks of that step. */
  tasks: count,
  /** The query is not over when this job is done. */
  hasNext: z.literal(true).exactOptional(),
  /** The query was cancelled, or failed outside of its jobs. */
  end: z
    .object({ status: z.enum(['failed', 'cancelled']), reason: z.string(), atMs: z.number() })
    .exactOptional(),
})
export type JobQuery = z.infer<typeof jobQuery>

/** In the submission of each job of a query. */
export interface QueryReport {
  query: JobQuery
  queryPlan: QueryPlan
}

/** A step at the requester, which refers to the steps that it reads. */
export interface TracedStep extends Omit<QueryStep, 'inputs'> {
  inputs: (Omit<QueryStep['inputs'][number], 'step'> & { from?: TracedStep })[]
  /** What the last step gives to its action. Absent when it only counts. */
  gives?: 'rows' | 'files'
}

/** The text of a DataFrame's query is known only once its sources are resolved. */
export type QueryText =
  | string
  | (() => Pick<QueryPlan, 'text' | 'isStandalone' | 'frameSteps' | 'frameLines'>)

interface QueryAction extends AbortOptions {
  labels?: { group?: string; name?: string; callSite?: string; query?: QueryTrace }
}

/**
 * Collects the steps of one action on a SQL query, so that job lists can show its jobs as one query. All jobs of the
 * action share it through their labels, and the job client sends a `report` with each.
 */
export class QueryTrace {
  /** Set by the runner, with the first job. */
  id: string | undefined
  /** The action's signal. Steps have their own, which also abort when the planner abandons them. */
  readonly signal: AbortSignal | undefined
  /** For the steps that may run without a job, by the fingerprints of their nodes. */
  readonly attempts = new Map<string, Attempt>()
  readonly #text: QueryText
  readonly #group: string | undefined
  readonly #frameTitle: string
  readonly #runsLast: boolean
  readonly #startedMs = performance.now()
  readonly #steps = new Map<TracedStep, number>()

  /** @param runsLast False when the last step does not run, or runs detached. */
  constructor(text: QueryText, { labels, signal }: QueryAction, runsLast: boolean) {
    this.#text = text
    this.#group = labels?.group
    this.#frameTitle = ['DataFrame', labels?.name, labels?.callSite && `at ${labels.callSite}`]
      .filter(Boolean)
      .join(' ')
    this.signal = signal
    this.#runsLast = runsLast
  }

  /** Call for a step after those that it reads. */
  add(step: TracedStep): void {
    if (!this.#steps.has(step) && this.#steps.size < QUERIES.stepsMax) this.#steps.set(step, this.#steps.size)
  }

  /** @param inner The step that the job runs, unless that is the last. */
  report(id: string, plan: Plan, inner: TracedStep | undefined): QueryReport {
    const all = [...this.#steps.keys()]
    const own = inner ?? all.at(-1)
    const step = own && this.#steps.get(own)
    const isResult = own?.gives === 'files' || (own?.gives === 'rows' && deliversLastStep(plan))
    const {
      text: sql,
      isStandalone,
      frameSteps,
      frameLines,
    } = typeof this.#text === 'string' ? { text: this.#text } : this.#text()
    const text = cut(shownSql(sql), QUERIES.textChars)
    return {
      query: {
        id,
        text: cut(frameSteps ? this.#frameTitle : text.replaceAll(/\s+/g, ' ')),
        leadMs: Math.round(performance.now() - this.#startedMs),
        tasks: own?.tasks ?? 0,
        ...(typeof this.#group === 'string' && { group: cut(this.#group) }),
        ...(step !== undefined && { step }),
        ...(inner !== undefined && this.#runsLast && { hasNext: true }),
      },
      queryPlan: {
        text,
        isStandalone: isStandalone === true && text === sql.trim(),
        ...(frameSteps && { frameSteps: abridged(frameSteps) }),
        ...(frameLines && { frameLines }),
        steps: all.map(each => this.#plain(each)),
        ...(isResult && step !== undefined && { resultStep: step }),
      },
    }
  }

  #plain({ what, inputs, gives: _gives, ...rest }: TracedStep): QueryStep {
    return {
      ...rest,
      what: cut(what),
      inputs: inputs.slice(0, QUERIES.inputsMax).map(({ from, table, ...input }) => {
        const step = from && this.#steps.get(from)
        return step === undefined
          ? { ...input, table: cut(table ?? 'an earlier result') }
          : { ...input, step }
      }),
    }
  }
}

/** Makes the action a query, unless it is one already. */
export function beginQuery(action: QueryAction, text: QueryText, runsLast = true): void {
  const { labels } = action
  // A non-string text is refused later, when the query is bound.
  if (labels !== undefined && (typeof text === 'string' || typeof text === 'function'))
    labels.query ??= new QueryTrace(text, action, runsLast)
}

/** Cuts a column's description to the size that a plan allows. */
export function computedColumnOf(name: string | undefined, calls: readonly string[]): ComputedColumn {
  const short = (text: string): string => cut(text, QUERIES.columnChars)
  return {
    ...(name !== undefined && { name: short(name) }),
    calls: [...new Set(calls)].slice(0, QUERIES.columnsMax).map(short),
  }
}

/** Leaves out the middle of a long list. */
function abridged(steps: readonly string[]): string[] {
  const omitted = steps.length - QUERIES.stepsMax + 1
  const shown = omitted > 1 ? steps.toSpliced(QUERIES.stepsMax / 2, omitted, `… ${omitted} more`) : steps
  return shown.map(step => cut(step))
}

function deliversLastStep({ action: { kind }, nodes, only }: Plan): boolean {
  const last = nodes.at(-1)
  if (last?.op !== 'fragment' || (kind !== 'collect' && kind !== 'take')) return false
  return only === undefined || only.length === last.partitions
}

/** SQL without the secrets of its URLs, for the job history. */
export function shownSql(sql: string): string {
  return sql.trim().replaceAll(/(?:https?|s3a?):\/\/[^\s'"]+/gi, withoutSecrets)
}

/** The URL may be a value in a condition, so an ellipsis shows that the text is no longer the query that ran. */
function withoutSecrets(url: string): string {
  const shown = shownPath(url)
  return shown === url ? url : `${shown}…`
}

export function cut(text: string, max: number = QUERIES.nameChars): string {
  return truncateToFit(text, max).toWellFormed()
}
