import type { ColumnKind } from '../../../rdd/io/formats/schema/column-kinds.ts'
import { withJsNumbers, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import type { Widener } from '../../delta/write/wider-types.ts'
import type { ActionContext, QueryHost, Session } from '../query-engine.ts'
import type { TypedRows } from './typed-source.ts'

/** What a save needs to adapt a table to its rows. */

type Opener<Rows> = (action: ActionContext) => Promise<Rows>

/** With `mergeSchema`, the rows get the columns of all their files. */
export function mergingFiles<Rows>(open: Opener<Rows>, options: object): Opener<Rows> {
  if (!('mergeSchema' in options) || options.mergeSchema !== true) return open
  return action => open({ ...action, options: { ...action.options, mergesSchema: true } })
}

/** The type of a dataset's column, with the meaning that inference has found. */
export function givenType({ isInferred, open }: TypedRows, { name, type: stored }: TypedColumn): DataType {
  const type = isInferred ? withJsNumbers(stored) : stored
  const kind = open?.get(name)
  return kind === undefined ? type : withoutValues(type, kind)
}

/** Marks the defaults in a type that was inferred, wholly or in part, from nulls, empty lists and empty objects. */
function withoutValues(type: DataType, kind: ColumnKind): DataType {
  if (typeof kind === 'string') return type
  const part = (name: string, inner: DataType): DataType =>
    withoutValues(inner, kind?.children.get(name) ?? null)
  switch (type.kind) {
    case 'text':
      return { ...type, meaning: 'no-values' }
    case 'json':
      return { ...type, meaning: 'no-fields' }
    case 'list':
      return { ...type, item: part('item', type.item) }
    case 'map':
      return { ...type, key: part('key', type.key), value: part('value', type.value) }
    case 'struct':
      return { ...type, fields: type.fields.map(field => ({ ...field, type: part(field.name, field.type) })) }
    default:
      return type
  }
}

export function widenerOf(newHost: () => QueryHost): Widener {
  return async widening => {
    const { widenTable } = await import('../query-engine.ts')
    return await widenTable(sessionOf(newHost()), widening)
  }
}

/** Runs generated queries outside of a script. */
function sessionOf(host: QueryHost): Omit<Session, 'meshOnly' | 'parse'> {
  return { ...host, withQuery: ({ sql }, use, binding = {}) => use(host.query(sql, {}, binding)) }
}
