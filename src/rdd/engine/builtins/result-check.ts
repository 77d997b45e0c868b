import { ShoalError } from '../../../base/errors.ts'
import { setBounded } from '../../../base/maps.ts'
import { truncate } from '../../../base/printable.ts'
import { folderName } from '../../io/formats/folder-columns.ts'
import { writtenText } from '../../io/formats/json-values.ts'
import { plainRowsOf } from '../../io/formats/packed-rows.ts'
import type { RowGroupWriter } from '../../io/formats/parquet/writer/row-group.ts'
import { scalarKind, type ScalarKind } from '../../io/formats/schema/column-kinds.ts'
import {
  inferredTypes,
  isRecord,
  SchemaInferrer,
  type RowSchema,
} from '../../io/formats/schema/row-schema.ts'
import type { ResultRules, TableCheck, TypedResult } from '../../plan/result-rules.ts'
import { abbreviate } from '../../task/failed-element.ts'
import type { StreamContext } from '../../task/stream-step.ts'
import { keyText } from './key-builtins.ts'

/** It begins the messages of the encoders. */
const OPERATOR = 'saveAsTable'
const WRITERS_MAX = 4
const FAULT_CHARS_MAX = 600
const QUOTED_KINDS = new Set<ScalarKind | null>(['string', 'text', 'date', 'bytes'])
const UNQUOTED_SCALARS = new Set(['number', 'bigint', 'boolean'])

/** A copy of a result, which later changes to the object do not reach. */
export type Inspected = { key: string | undefined } & (
  | (TypedResult & { schema: RowSchema })
  | { fault: string }
)

interface Request {
  results: readonly TypedResult[]
  answer: PromiseWithResolvers<string | undefined>
}

/**
 * Finds out whether a save would refuse a row. It has no rules of its own: the row goes through the encoder of the save,
 * and then through the casts of the table.
 */
export class ResultCheck {
  readonly #rules: ResultRules
  readonly #task: StreamContext
  readonly #Writer: typeof RowGroupWriter
  readonly #tableCheck: TableCheck | undefined
  readonly #plain: ReturnType<typeof plainRowsOf>
  /** By their types. What they encode is never used. */
  readonly #writers = new Map<string, RowGroupWriter>()
  /** Those that arrive while the table is being asked share the next query. */
  #requests: Request[] = []
  #asked: Promise<void> = Promise.resolve()

  private constructor(
    rules: ResultRules,
    task: StreamContext,
    Writer: typeof RowGroupWriter,
    signal: AbortSignal,
  ) {
    this.#rules = rules
    this.#task = task
    this.#Writer = Writer
    this.#tableCheck = rules.table === undefined ? undefined : task.tableCheck(rules.table, signal)
    this.#plain = plainRowsOf(OPERATOR, rules, task)
  }

  static async open(rules: ResultRules, task: StreamContext, signal: AbortSignal): Promise<ResultCheck> {
    const { RowGroupWriter } = await import('../../io/formats/parquet/writer/index.ts')
    return new ResultCheck(rules, task, RowGroupWriter, signal)
  }

  keyOf(row: unknown): string | undefined {
    return keyText(this.#rules.key, row)
  }

  /** Copies a result, and finds the faults that do not depend on the table. */
  inspect(result: unknown): Inspected {
    const key = this.keyOf(result)
    if (!isRecord(result)) return { key, fault: `the result is ${abbreviate(result)}, and not an object` }
    try {
      const inferrer = new SchemaInferrer(this.#rules)
      inferrer.add(result)
      const schema = inferrer.schema()
      const row = this.#plain(this.#withGetters(result), inferrer)
      const { types: given, isClosed, asText } = this.#rules
      for (const name of asText.filter(each => UNQUOTED_SCALARS.has(typeof row[each]))) {
        row[name] = String(row[name])
        this.#task.warn(
          `numbers in ${name}`,
          `column "${name}" holds text, so its numbers and booleans are stored as text, in which '9' > '100'`,
        )
      }
      const types = isClosed ? given : inferredTypes(schema, given)
      const fault = this.#columnFault(row, types)
      if (fault !== undefined) return { key, fault }
      this.#encode(row, types)
      return { key, row, types, schema }
    } catch (error) {
      if (!(error instanceof Error)) throw error
      return { key, fault: shortened(error.message.replace(`${OPERATOR}(): `, '')) }
    }
  }

  /** Why one of these results is odd, if any is. */
  async faultIn(results: readonly Inspected[]): Promise<string | undefined> {
    const typed: TypedResult[] = []
    for (const result of results) {
      if ('fault' in result) return result.fault
      typed.push(result)
    }
    const tableCheck = this.#tableCheck
    if (tableCheck === undefined) return undefined
    const answer = Promise.withResolvers<string | undefined>()
    if (this.#requests.push({ results: typed, answer }) === 1)
      this.#asked = this.#asked.then(() => this.#ask(tableCheck))
    return await answer.promise
  }

  async #ask(tableCheck: TableCheck): Promise<void> {
    const requests = this.#requests
    this.#requests = []
    try {
      const faults = await tableCheck(requests.flatMap(({ results }) => results))
      let at = 0
      for (const { results, answer } of requests) {
        const fault = faults.slice(at, (at += results.length)).find(each => each !== undefined)
        answer.resolve(fault && shortened(fault))
      }
    } catch (error) {
      // As an error of the engine, it is not taken for a failure of the calls.
      const reason = `the results could not be checked: ${String(error)}`
      const failure = error instanceof ShoalError ? error : new ShoalError('SQL_FAILED', { reason }, reason)
      for (const { answer } of requests) answer.reject(failure)
    }
  }

  /** A save reads the declared columns also from the getters of a class. */
  #withGetters(result: Record<string, unknown>): Record<string, unknown> {
    if (Object.getPrototypeOf(result) === Object.prototype) return result
    const names = Object.keys(this.#rules.types).filter(name => name in result && !(name in Object.prototype))
    return { ...result, ...Object.fromEntries(names.map(name => [name, result[name]])) }
  }

  /** @throws TypeError for a value that is too long for a folder */
  #columnFault(row: Record<string, unknown>, types: ResultRules['types']): string | undefined {
    const { isClosed, misspelt, unquoted, partitionBy } = this.#rules
    const names = Object.keys(row)
    const faultOf = (name: string, problem: string): string =>
      shortened(`column ${JSON.stringify(name)}, with the value ${shownValue(row[name])}, ${problem}`)
    const further = names.find(name => isClosed && !Object.hasOwn(types, name) && row[name] !== undefined)
    if (further !== undefined) return faultOf(further, 'is not among the declared columns')
    const unnamed = Object.keys(types).find(
      name => name === '' || /[\0\p{Surrogate}]/u.test(`${name} ${types[name]}`),
    )
    if (unnamed !== undefined)
      return faultOf(unnamed, 'has a name that is empty, or has a NUL or half a surrogate pair')
    for (const name of names.filter(each => partitionBy.includes(each.toLowerCase()))) {
      const text = writtenText(row[name]) ?? row[name]
      if (typeof text !== 'string') continue
      if (text.includes('\0')) return faultOf(name, 'names a partition, which cannot have a NUL character')
      if (text === '') return faultOf(name, 'names a partition, which cannot be an empty text: return null')
      folderName(name, text)
    }
    const quoted = unquoted.find(name => QUOTED_KINDS.has(scalarKind(row[name])))
    if (quoted !== undefined) return faultOf(quoted, 'has objects or arrays in the other results')
    const twin = names.find(name => misspelt.includes(name))
    return twin === undefined ? undefined : faultOf(twin, 'differs only in case from another column')
  }

  /** @throws TypeError */
  #encode(row: Record<string, unknown>, columns: ResultRules['types']): void {
    const signature = JSON.stringify(columns)
    const option = this.#rules.isClosed ? 'columns' : 'types'
    const options = {
      columns,
      codec: 'UNCOMPRESSED',
      rowGroupRows: undefined,
      hasMicroseconds: true,
      operator: OPERATOR,
      option,
      advises: false,
    } as const
    const writer = this.#writers.get(signature) ?? new this.#Writer(options, this.#task)
    // A writer is dropped when it is full, and after an error, which leaves a part of a row in it.
    this.#writers.delete(signature)
    if (!writer.add(row)) setBounded(this.#writers, signature, writer, WRITERS_MAX)
  }
}

/** A value of an inspected row, for messages. */
export function shownValue(value: unknown): string {
  const json = writtenText(value)
  return json === undefined ? abbreviate(value) : truncate(json, 80)
}

function shortened(fault: string): string {
  return truncate(fault.replaceAll(/\s*\n\s*/g, ' '), FAULT_CHARS_MAX)
}
