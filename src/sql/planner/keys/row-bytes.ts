import { containsKind, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import { VALUE_BYTES } from '../steps/relation.ts'

/** A size in bytes: a constant, plus SQL terms that are never NULL. */
interface Size {
  fixed: number
  terms: string[]
}

/** SQL that estimates a row's size in memory. It sums over the leaves, as printing a nested value takes longer than sorting it. */
export function rowBytesText(columns: readonly TypedColumn[]): string {
  const sizes = columns.map(({ name, type }) => sizeInMemory(identifier(name), type, 0))
  return printed(total(sizes, VALUE_BYTES * columns.length))
}

/** SQL for the bytes of a text or a BLOB. */
export function lengthText(value: string, type: DataType): string {
  return type.kind === 'blob' ? `octet_length(${value})` : `strlen(${value}::VARCHAR)`
}

/** @param depth The number of lambdas around the value. */
function sizeInMemory(value: string, type: DataType, depth: number): Size {
  switch (type.kind) {
    case 'struct':
      return total(
        type.fields.map((field, at) =>
          sizeInMemory(`struct_extract_at(${value}, ${at + 1})`, field.type, depth),
        ),
      )
    case 'union':
      return total(
        type.fields.map(field =>
          sizeInMemory(`union_extract(${value}, ${literal(field.name)})`, field.type, depth),
        ),
      )
    case 'list':
      return listSize(value, type.item, depth)
    case 'map':
      return total([
        listSize(`map_keys(${value})`, type.key, depth),
        listSize(`map_values(${value})`, type.value, depth),
      ])
    default:
      return valueSize(containsKind(type, 'text', 'json', 'blob') ? [lengthText(value, type)] : [])
  }
}

function listSize(list: string, itemType: DataType, depth: number): Size {
  const item = `__item${depth}`
  const size = sizeInMemory(item, itemType, depth + 1)
  if (size.terms.length === 0) return valueSize([`${size.fixed} * len(${list})`])
  return valueSize([`list_sum(list_transform(${list}, lambda ${item}: ${printed(size)}))::BIGINT`])
}

function valueSize(contents: readonly string[]): Size {
  return { fixed: VALUE_BYTES, terms: contents.map(bytes => `coalesce(${bytes}, 0)`) }
}

function total(sizes: readonly Size[], overhead = 0): Size {
  return {
    fixed: sizes.reduce((sum, { fixed }) => sum + fixed, overhead),
    terms: sizes.flatMap(({ terms }) => terms),
  }
}

function printed({ fixed, terms }: Size): string {
  return balancedSum([String(fixed), ...terms])
}

/** A chain of additions over a wide struct would exceed DuckDB's limit on the depth of expressions. */
function balancedSum(terms: readonly string[]): string {
  if (terms.length === 1) return terms[0]!
  const half = Math.floor(terms.length / 2)
  return `(${balancedSum(terms.slice(0, half))} + ${balancedSum(terms.slice(half))})`
}
