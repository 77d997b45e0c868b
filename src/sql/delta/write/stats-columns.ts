import { folded } from '../../duckdb/sql-text.ts'
import type { Action } from '../log/actions.ts'
import type { Change } from './commit-actions.ts'
import { hasPath } from './type-paths.ts'

/** Spark refuses to change the schema of a table while this property names a column that the table lacks. */
const PROPERTY = 'delta.dataSkippingStatsColumns'

/** Its value is a list such as ``id, `unit price`, address.zip``. */
const ITEM = /(?:`[^`]*`|[^,`])+/g
const NAME = /(?:`[^`]*`)+|[^.`\s]+/g

/** Renames and drops the columns of the property along with those of the table. */
export function withStatsColumns(action: Action, { schema, parameters = {} }: Change): Action {
  const { metaData } = action
  if (metaData === undefined || schema === undefined) return action
  const { [PROPERTY]: list, ...configuration } = metaData.configuration
  if (!list) return action
  const { oldColumnPath = '', newColumnPath = '' } = parameters
  const paths = Array.from(list.matchAll(ITEM), ([item]) => (item.match(NAME) ?? []).map(unquoted))
    .map(([column = '', ...rest]) => [
      folded(column) === folded(oldColumnPath) ? newColumnPath : column,
      ...rest,
    ])
    .filter(path => hasPath(schema.fields, path))
  if (paths.length > 0) configuration[PROPERTY] = paths.map(path => path.map(quoted).join('.')).join(',')
  return { metaData: { ...metaData, configuration } }
}

function unquoted(name: string): string {
  return name.startsWith('`') ? name.slice(1, -1).replaceAll('``', '`') : name
}

function quoted(name: string): string {
  return /^[a-z_]\w*$/i.test(name) ? name : `\`${name.replaceAll('`', '``')}\``
}
