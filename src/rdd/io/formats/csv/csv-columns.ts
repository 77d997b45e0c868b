import { totalLabel } from '../../untidy/classifier.ts'
import {
  columnLabel,
  codeWarning,
  serialDateWarning,
  textWarning,
  POINT_OR_THOUSANDS,
  provenDecimal,
  shown,
  typeOption,
  type ColumnKey,
  type ColumnSample,
  type CsvWarning,
} from './csv-warnings.ts'
import { isInferring, type CommonTypes, type CsvOptions } from './csv-options.ts'
import { isEmpty } from './csv-shape.ts'
import { inferType, strictReaders, type CsvType, type ValueReaders } from './csv-types.ts'

/** The type of a column, and where it comes from. */
export interface CsvColumn {
  key: ColumnKey
  type: CsvType
  /** `none`: the type was to be inferred, but no sample has a value. */
  source: 'options' | 'sample' | 'none'
}

/** The beginning of a file, from which types are inferred. */
export interface CsvSample {
  names: readonly string[] | undefined
  delimiter: string
  /** After `trim` and `skipEmpty` are applied. */
  records: readonly (readonly string[])[]
}

/**
 * Chooses the type of each column of one CSV file, from the options and a sample of its first records, and warns of
 * doubtful choices. A declared type always wins, and a column that is text in other sampled files is text here too.
 */
export class CsvColumns {
  readonly all: readonly CsvColumn[]
  readonly #sample: CsvSample
  readonly #options: CsvOptions
  readonly #readers: ValueReaders
  readonly #common: ReadonlyMap<ColumnKey, CsvType>
  readonly #samples: readonly ColumnSample[]
  /** The decimal separator that the options name, or that the sample proves. */
  readonly #decimal: '.' | ',' | undefined

  constructor(sample: CsvSample, options: CsvOptions, common: CommonTypes) {
    this.#sample = sample
    this.#options = options
    this.#readers = strictReaders(options)
    this.#common = new Map(common)
    this.#samples = columnSamples(sample, options)
    this.#decimal = options.decimal ?? (options.thousands === ',' ? '.' : provenDecimal(this.#samples))
    this.all = this.#samples.map((each, index) => this.#column(each, index))
  }

  /** The file has decimal commas that no option names, so `1.200` must not be inferred to be 1.2. */
  get refusesPoints(): boolean {
    return this.#decimal === ',' && this.#options.decimal === undefined
  }

  /** Warnings about the inferred types. */
  warnings(): CsvWarning[] {
    // A total row has a warning of its own.
    const last = this.#sample.records.findLast(values => !isEmpty(values)) ?? []
    const total = totalLabel(last) ? last : undefined
    return this.all.flatMap((column, index) => {
      const { key, type, source } = column
      // A declared type does not resolve whether a point separates thousands.
      if (source !== 'sample' && !(type === 'number' && this.refusesPoints)) return []
      const all = this.#samples[index]!.values
      const values = total === undefined ? all : all.filter(value => value !== total[index])
      const warning = this.#warning({ key, values }, column, index) ?? this.#mismatch(key, type)
      return warning === undefined ? [] : [warning]
    })
  }

  #column({ key, values }: ColumnSample, index: number): CsvColumn {
    const named = namedType(this.#options, key, index)
    if (named !== undefined || !isInferring(this.#options))
      return { key, type: named ?? 'string', source: 'options' }
    const common = this.#common.get(key)
    const isText =
      common === 'string' || (this.refusesPoints && values.some(value => POINT_OR_THOUSANDS.test(value)))
    const type = isText ? 'string' : (inferType(values, this.#readers) ?? common)
    return { key, type: type ?? 'string', source: type === undefined ? 'none' : 'sample' }
  }

  #warning(sample: ColumnSample, { type, source }: CsvColumn, index: number): CsvWarning | undefined {
    const { key, values } = sample
    const isNamed = source === 'options'
    const own = type === 'string' ? inferType(values, this.#readers) : type
    if (own === 'string') return textWarning(sample, this.#readers, this.#options)
    if (own !== 'number' || values.length === 0) return undefined
    const pattern = this.ambiguousNumbers(index)
    const ambiguous = pattern && values.find(value => pattern.test(value))
    if (ambiguous !== undefined) return pointWarning(key, type, ambiguous)
    return type === 'number' && !isNamed ? (codeWarning(sample) ?? serialDateWarning(sample)) : undefined
  }

  /** Matches values such as `1.200`. Undefined unless the sample suggests that a point separates thousands in this column. */
  ambiguousNumbers(index: number): RegExp | undefined {
    if (this.#decimal !== undefined && !this.refusesPoints) return undefined
    // Semicolons come from countries with decimal commas. And no program prints both 950 and 1.200 as decimals.
    if (this.refusesPoints || this.#sample.delimiter === ';') return POINT_OR_THOUSANDS
    const hasShortWhole = this.#samples[index]!.values.some(value => /^-?[1-9]\d{0,2}$/.test(value))
    return hasShortWhole ? /^-?[1-9]\d{0,2}\.\d\d0$/ : undefined
  }

  /** Only a file that was not sampled can differ from the others. */
  #mismatch(key: ColumnKey, type: CsvType): CsvWarning | undefined {
    const common = this.#common.get(key) ?? type
    if (common === type) return undefined
    const text = `${columnLabel(key)} is read as ${type} here, but as ${common} in other files. Name one type, as in ${typeOption(key, 'string')}`
    return [`csv column ${key}`, text]
  }
}

export function pointWarning(key: ColumnKey, type: CsvType, value: string): CsvWarning {
  const text = `${columnLabel(key)} is read as ${type === 'number' ? 'numbers' : 'text'}, but ${pointAdvice(value)}`
  return [`csv column ${key}`, text]
}

export function pointAdvice(value: string): string {
  return (
    `${shown(value)} may be ${value.replace('.', '')} or ${Number(value)}. Pass { decimal: ',', thousands: '.' } for the first, ` +
    `or { decimal: '.' } for the second`
  )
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
