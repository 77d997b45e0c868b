import { DuckError } from '../duckdb/sql-errors.ts'
import { identifier, literalList, nameList } from '../duckdb/sql-text.ts'
import type { Column, Cut } from '../../rdd/plan/fragment.ts'
import { peersHolding } from './steps/locality.ts'
import { bytesOf, weightOfAll, type Exchange, type ReadTable } from './steps/relation.ts'
import type { Shares } from './steps/shares.ts'
import { allOf, type Input, type Step } from './steps/step.ts'
import { broadcastBytes } from './steps/traffic.ts'
import { truth } from '../parser/nodes.ts'
import { become, ownExpressions } from '../parser/tree.ts'
import type { Facts } from './facts.ts'
import { NeededColumns } from './needed-columns.ts'
import { dealtOut, exceedsTask, isLargeInput, partsFor, type Planning } from './planning.ts'
import type { Occurrence, Origin } from './scope.ts'

/** A table sifts another one by its keys when it is at most this part of it. */
const SIEVE_SHARE = 1 / 2
/** A sieve that moves only this part of the sifted table is worth trying, whatever else the query moves. */
const CHEAP_SIEVE_SHARE = 1 / 16

interface ScanOptions {
  keepsOrder?: boolean
  /** @default those of `dealtOut` */
  shares?: Shares | undefined
}

export function sizeOf({ relation, columns }: Occurrence): number {
  return bytesOf(relation, columns)
}

/** As people know it. */
export function titleOf({ table }: Occurrence): string {
  return /^(?:__[a-z]+\d+)?$/.test(table.alias) ? 'an inner result' : table.alias
}

/** Reads tables where they lie, and passes on no more rows and columns than their query needs. */
export class Extractor {
  readonly #facts: Facts
  readonly #planning: Planning

  constructor(facts: Facts, planning: Planning) {
    this.#facts = facts
    this.#planning = planning
  }

  /** Leaves out the files whose folders fail a condition. */
  async pruneFiles(): Promise<void> {
    for (const occurrence of this.#facts.occurrences) {
      const { relation } = occurrence
      if (relation.kind !== 'stored') continue
      const { constants, files } = relation.scan
      const conditions = occurrence.conditions.filter(({ own }) =>
        ownExpressions(own).every(
          ({ column_names: names }) => names === undefined || constants.includes(names[0]!),
        ),
      )
      if (conditions.length === 0) continue
      const items = constants.map((name, at) => {
        const { type } = relation.columns.find(each => each.name === name)!
        return `unnest(${literalList(files.map(file => file.constants[at] ?? null))})::${type} AS ${identifier(name)}`
      })
      const all = `SELECT unnest(range(${files.length}))::INTEGER AS __file, ${items.join(', ')}`
      try {
        const rows = await this.#planning.binder.database.rows<[number]>(
          `SELECT __file FROM (${all})${where(await this.#printed(conditions))}`,
        )
        const kept = new Set(rows.flat())
        occurrence.relation = { ...relation, pieces: relation.pieces.filter(({ file }) => kept.has(file)) }
      } catch (error) {
        // The query itself fails, if it comes to a row of that file.
        if (!(error instanceof DuckError)) throw error
      }
    }
  }

  /** Whether a step of its own costs less than so many tasks that each read all of the table. */
  isWorthIt(occurrence: Occurrence, readers: number): boolean {
    const { relation, conditions } = occurrence
    const isText = relation.kind === 'stored' && relation.shares === undefined
    const sparedBytes = sizeOf(occurrence) * Math.max(1, readers - 1)
    const { catalog, tuning, workers } = this.#planning
    if (sparedBytes < tuning.wholeBytes || catalog.filtered.has(occurrence.name)) return false
    if (isText || conditions.length > 0) return true
    const sieves = [...new Set(this.#sievesOf(occurrence).map(({ by }) => by.occurrence))]
    if (sieves.length === 0) return false
    const weight = weightOfAll([occurrence])
    const isLarge = sizeOf(occurrence) > tuning.broadcastBytes || exceedsTask(weight, this.#planning)
    if (isLarge || readers === 1 || workers.overNetwork === true) return true
    // Each task of the step reads the sieves in full, which the readers of the table do again.
    const tasks = partsFor(sizeOf(occurrence), weight, this.#planning)
    const sieveBytes = sieves.reduce((sum, sieve) => sum + sizeOf(sieve), 0)
    return sparedBytes - tasks * sieveBytes >= tuning.wholeBytes
  }

  /** Whether the keys of a small table may leave few of its rows. */
  hasSieve(occurrence: Occurrence): boolean {
    return this.#sievesOf(occurrence).length > 0
  }

  /** The most that each of so many tasks would read of a table: a step of its own leaves out columns that only filter. */
  leftOf(occurrence: Occurrence, readers: number): ReadTable {
    if (!this.isWorthIt(occurrence, readers)) return occurrence
    return { relation: occurrence.relation, columns: this.#carried(occurrence) }
  }

  /** The query may lose conditions by this: from now on it must read what comes out here. */
  async extract(occurrence: Occurrence, cut: Cut, options: ScanOptions = {}): Promise<Exchange> {
    const step = await this.scan(occurrence, options)
    this.adopt(occurrence, step)
    return await this.#planning.runner.exchange(step, cut)
  }

  /** Removes the conditions from the query whose columns the scan leaves out. From now on it must read the rows of that scan. */
  adopt({ columns, conditions }: Occurrence, scan: Step): void {
    if (scan.columns !== columns) for (const { conjunct } of conditions) become(conjunct, truth())
  }

  /** The step that reads what the query needs of a table. */
  async scan(occurrence: Occurrence, { keepsOrder = false, shares }: ScanOptions = {}): Promise<Step> {
    const columns = this.#carried(occurrence)
    const { input, parts } = dealtOut(occurrence, occurrence.relation, this.#planning, keepsOrder, shares)
    const inputs = new Map<Occurrence, Input>([[occurrence, input]])
    const tests = await this.#printed(occurrence.conditions)
    for (const {
      by: { occurrence: sieve, column: key },
      column,
    } of this.#sievesOf(occurrence)) {
      inputs.set(sieve, allOf(sieve, sieve.relation))
      tests.push(
        `${identifier(column.name)} IN (SELECT ${identifier(key.name)} FROM ${sieve.name}${where(await this.#printed(sieve.conditions))})`,
      )
    }
    const [, ...sieves] = inputs.keys()
    const what = [
      `${columns.length} of ${occurrence.relation.columns.length} columns of ${titleOf(occurrence)}`,
      ...(occurrence.conditions.length > 0 ? ['filtered'] : []),
      ...sieves.map(sieve => `only keys of ${titleOf(sieve)}`),
    ].join(', ')
    const sql = `SELECT ${nameList(columns)} FROM ${occurrence.name}${where(tests)}`
    return { how: 'in place', what, parts, sql, columns, inputs: [...inputs.values()] }
  }

  /**
   * Conditions stay in the query, because DuckDB orders its joins by them. They leave it only where there is one join at
   * most, and the columns that nothing else needs are most of what would travel.
   */
  #carried(occurrence: Occurrence): Column[] {
    const { table, relation, conditions, columns } = occurrence
    if (this.#facts.occurrences.length > 2) return columns
    const conjuncts = conditions.map(({ conjunct }) => conjunct)
    const rest = new NeededColumns(this.#facts.query, conjuncts).of(table, relation)
    const isWorthIt = bytesOf(relation, rest) <= sizeOf(occurrence) / 2
    return isWorthIt && rest.every(each => columns.includes(each)) ? rest : columns
  }

  /** Small tables, likely to have few of the keys, of which a column of this one needs a match. */
  #sievesOf(occurrence: Occurrence): { by: Origin; column: Column }[] {
    const bytesMax = Math.min(SIEVE_SHARE * sizeOf(occurrence), this.#planning.tuning.broadcastBytes)
    return this.#facts.occurrences
      .filter(
        other =>
          sizeOf(other) < bytesMax && (other.conditions.length > 0 || other.relation.kind === 'exchange'),
      )
      .filter(other => !this.#outnumbers(other, occurrence) && this.#isAffordable(other, occurrence))
      .flatMap(other => other.columns.map(column => ({ occurrence: other, column })))
      .flatMap(by =>
        this.#facts
          .followersOf(by)
          .flatMap(each => (each.occurrence === occurrence ? [{ by, column: each.column }] : [])),
      )
  }

  /** A compact result may have few bytes, and yet more rows than the table that it would sift. */
  #outnumbers(sieve: Occurrence, sifted: Occurrence): boolean {
    if (sieve.relation.kind !== 'exchange' || sifted.relation.kind !== 'stored') return false
    const siftedRows = sifted.relation.pieces.reduce((sum, { rows = Infinity }) => sum + rows, 0)
    const tasks = partsFor(sizeOf(sifted), weightOfAll([sifted]), this.#planning)
    return sieve.relation.rows > siftedRows && isLargeInput(sieve, tasks, this.#planning)
  }

  /** Every task of a scan reads its sieves in full, and they may turn out to sift nothing. */
  #isAffordable(sieve: Occurrence, sifted: Occurrence): boolean {
    const { workers, budgetBytes } = this.#planning
    if (workers.overNetwork !== true) return true
    const tasks = partsFor(sizeOf(sifted), weightOfAll([sifted]), this.#planning)
    const bytes = broadcastBytes(sieve, peersHolding(new Map(), tasks, workers), workers)
    const spareBytes = this.#facts.occurrences.reduce((spare, each) => spare - sizeOf(each), budgetBytes)
    return (
      bytes <=
      Math.max(CHEAP_SIEVE_SHARE * sizeOf(sifted), Math.min(SIEVE_SHARE * sizeOf(sifted), spareBytes))
    )
  }

  #printed(conditions: Occurrence['conditions']): Promise<string[]> {
    return Promise.all(conditions.map(({ own }) => this.#planning.binder.printExpression(own)))
  }
}

function where(tests: readonly string[]): string {
  return tests.length === 0 ? '' : ` WHERE (${tests.join(') AND (')})`
}
