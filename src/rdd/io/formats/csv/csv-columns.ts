import { ShoalError } from '../../../../base/errors.ts'
import { totalLabel } from '../../untidy/classifier.ts'
import { hasIsoForm } from './csv-dates.ts'
import { formerNotations } from './csv-former.ts'
import {
  ambiguityText,
  givenEvidence,
  inferNotations,
  namedMarks,
  withUsualThousands,
  type Ambiguity,
  type Evidence,
  type Notation,
  type SampledFile,
} from './csv-notation.ts'
import {
  columnLabel,
  serialDateWarning,
  spelt,
  textWarning,
  typeOption,
  type ColumnKey,
  type ColumnSample,
  type CsvWarning,
} from './csv-warnings.ts'
import { isInferring, type CommonSchema, type CsvOptions, type PlannedCsvOptions } from './csv-options.ts'
import { isEmpty } from './csv-shape.ts'
import { isSavedFile } from './csv-structure.ts'
import { inferType, strictReaders, type CsvType, type ValueNotation } from './csv-types.ts'

const DECLARED = {
  number: 'number',
  bigint: 'number',
  date: 'date',
  string: 'other',
  boolean: 'other',
} as const

/** The type of a column, and where it comes from. */
export interface CsvColumn {
  key: ColumnKey
  type: CsvType
  /** `none`: the type was to be inferred, but no sample has a value. */
  source: 'options' | 'sample' | 'none'
  /** How it writes numbers or dates, by the options or the sample. */
  notation: ValueNotation
  /** Set if the values have several readings. */
  ambiguity?: Ambiguity
}

/** The beginning of a file, from which types are inferred. */
export interface CsvSample {
  path: string
  names: readonly string[] | undefined
  delimiter: string
  /** After `trim` and `skipEmpty` are applied. */
  records: readonly (readonly string[])[]
}

/**
 * Chooses the type and notation of each column of one CSV file, from the options and a sample of its first records, and
 * warns of doubtful choices. A declared type always wins, and a column that is text in other sampled files is text here too.
 */
export class CsvColumns {
  readonly all: readonly CsvColumn[]
  /** The input of the inference of notations. */
  readonly sampled: SampledFile
  readonly #sample: CsvSample
  readonly #options: PlannedCsvOptions
  readonly #common: ReadonlyMap<ColumnKey, CsvType>
  readonly #samples: readonly ColumnSample[]

  constructor(sample: CsvSample, options: PlannedCsvOptions, common: CommonSchema) {
    this.#sample = sample
    this.#options = options
    this.#common = new Map(common.types)
    this.#samples = columnSamples(sample, options)
    const columns = this.#samples.map(({ key, values }, index) => {
      const named = namedType(options, key, index) ?? (isInferring(options) ? undefined : 'string')
      return {
        name: String(key),
        values: values.every(hasIsoForm) ? [] : values,
        declared: named && DECLARED[named],
      }
    })
    const delimiter = columns.length > 1 ? sample.delimiter : undefined
    this.sampled = { columns, delimiter, isSaved: isSavedFile(sample.path) }
    const notations = this.#notations(this.sampled, common.evidence)
    // A column of small integers may have fractions or thousands later.
    const usual = notations.find(each => each?.kind === 'number' && each.decimal === ',')
    this.all = this.#samples.map((each, index) => {
      const isPlain = usual !== undefined && each.values.every(value => /^-?\d+$/.test(value))
      return this.#column(each, index, notations[index] ?? (isPlain ? usual : undefined))
    })
  }

  /** The same columns, as the other files help to read them. */
  beside(evidence: Evidence): CsvColumns {
    const isOpen = this.all.some(({ ambiguity }) => ambiguity !== undefined) || evidence.decimal === ','
    return isOpen ? new CsvColumns(this.#sample, this.#options, { evidence }) : this
  }

  /** @throws PLAN_INVALID for a column that is declared as numbers or dates, but has several readings as such */
  checkDeclared(): void {
    for (const { key, source, ambiguity } of this.all) {
      if (source !== 'options' || ambiguity === undefined) continue
      const reason = `${this.#sample.path}: ${columnLabel(key)}: ${ambiguityText(ambiguity, spelt)}`
      throw new ShoalError('PLAN_INVALID', { reason }, reason)
    }
  }

  /** Why a value after the sample, such as `1.200`, is no number of its column. Undefined if it has one reading. */
  ambiguityOf(column: CsvColumn, value: string): Ambiguity | undefined {
    const { values } = this.sampled.columns[this.all.indexOf(column)]!
    const columns = [...this.sampled.columns, { values: [...values, value] }]
    const notation = this.#notations({ ...this.sampled, columns }).at(-1)
    return notation?.kind === 'ambiguous' ? notation : undefined
  }

  /** Warnings about the inferred types. */
  warnings(): CsvWarning[] {
    // The label of a total says nothing about its column.
    const last = this.#sample.records.findLast(values => !isEmpty(values)) ?? []
    const total = totalLabel(last) ? last : undefined
    return this.all.flatMap((column, index) => {
      const { key, type, source } = column
      if (source !== 'sample') return []
      const all = this.#samples[index]!.values
      const values = total === undefined ? all : all.filter(value => value !== total[index])
      const warning = this.#warning({ key, values }, column) ?? this.#mismatch(key, type)
      return warning === undefined ? [] : [warning]
    })
  }

  #notations(file: SampledFile, others?: Evidence): (Notation | undefined)[] {
    const given = givenEvidence(this.#options, this.#options.dateFormat)
    return this.#options.infersForm === true
      ? inferNotations(file, given, others)
      : formerNotations(file, given)
  }

  #column({ key, values }: ColumnSample, index: number, inferred: Notation | undefined): CsvColumn {
    const options = this.#options
    const named = namedType(options, key, index) ?? (isInferring(options) ? undefined : 'string')
    const common = this.#common.get(key)
    const given = strictReaders(options)
    // The options win wherever they read all values.
    const isRead = (type: CsvType): boolean => values.every(value => given[type](value) !== undefined)
    const isSettled = options.dateFormat !== undefined && (named === 'date' || isRead('date'))
    const found = isSettled && inferred?.kind !== 'number' ? undefined : inferred
    const notation = { ...options, ...valueNotation(found, options) }
    if (found?.kind === 'ambiguous')
      return {
        key,
        type: named ?? 'string',
        source: named ? 'options' : 'sample',
        notation,
        ambiguity: found,
      }
    if (named !== undefined) return { key, type: named, source: 'options', notation }
    const type =
      common === 'string'
        ? common
        : (inferType(values, strictReaders(notation), options.infersForm === true) ?? common)
    return { key, type: type ?? 'string', source: type === undefined ? 'none' : 'sample', notation }
  }

  #warning(sample: ColumnSample, { type, notation, ambiguity }: CsvColumn): CsvWarning | undefined {
    const { key, values } = sample
    if (ambiguity !== undefined) {
      const text = `${columnLabel(key)} is read as text, because ${ambiguityText(ambiguity, spelt)}`
      return [`csv column ${key}`, `${text}. ${typeOption(key, 'string')} keeps it text`]
    }
    if (type === 'number') return values.length === 0 ? undefined : serialDateWarning(sample)
    const readers = strictReaders(notation)
    const isText = type === 'string' && inferType(values, readers) === 'string'
    return isText ? textWarning(sample, readers, this.#options) : undefined
  }

  /** Only a file that was not sampled can differ from the others. */
  #mismatch(key: ColumnKey, type: CsvType): CsvWarning | undefined {
    const common = this.#common.get(key) ?? type
    if (common === type) return undefined
    const text = `${columnLabel(key)} is read as ${type} here, but as ${common} in other files. Name one type, as in ${typeOption(key, 'string')}`
    return [`csv column ${key}`, text]
  }
}

function valueNotation(notation: Notation | undefined, { thousands }: CsvOptions): ValueNotation {
  if (notation?.kind === 'date') return { dateFormat: notation.format }
  if (notation?.kind !== 'number' || thousands !== undefined) return {}
  return namedMarks(withUsualThousands(notation))
}

function columnSamples({ names, records }: CsvSample, options: CsvOptions): ColumnSample[] {
  const { types, nullValues } = options
  const count =
    names?.length ??
    records.reduce((most, { length }) => Math.max(most, length), Array.isArray(types) ? types.length : 0)
  const nulls = new Set(nullValues)
  return Array.from({ length: count }, (_, index) => {
    const values: string[] = []
    for (const record of isInferring(options) || typeof types === 'object' ? records : []) {
      const value = record[index] ?? ''
      // A whitespace-only line is not a value.
      if (value !== '' && !(nulls.size > 0 && nulls.has(value)) && (record.length > 1 || value.trim() !== ''))
        values.push(value)
    }
    return { key: names?.[index] ?? index, values }
  })
}

function namedType({ types }: CsvOptions, key: ColumnKey, index: number): CsvType | undefined {
  if (typeof types !== 'object') return undefined
  if (isList(types)) return types[index]
  return typeof key === 'string' && Object.hasOwn(types, key) ? types[key] : undefined
}

function isList(types: object): types is readonly CsvType[] {
  return Array.isArray(types)
}
