import { identifier, literal } from '../../sql/duckdb/sql-text.ts'
import type { CatalogTable } from '../request.ts'
import {
  constraintSql,
  createTypeSql,
  Declarations,
  isSystemColumn,
  type OwnType,
} from '../values/declarations.ts'

/** PostgreSQL would cut a longer name, and refuses more columns. */
const LIMITS = { nameBytes: 63, columns: 1_600 } as const

/** An object of the catalog. It follows those that it needs, and its key includes their definitions. */
export interface Copy {
  key: string
  create: string
  drop: string
}

/** The empty tables and views that stand for the stored ones, with the types and keys of mirrors. */
export function copiesOf(all: readonly CatalogTable[]): Copy[] {
  const tables = all.filter(fits)
  const declarations = new Declarations(tables)
  return [...declarations.types.map(typeCopy), ...tables.flatMap(table => tableCopies(table, declarations))]
}

function fits(table: CatalogTable): boolean {
  const names = [table, ...table.columns].map(({ name }) => name)
  return (
    table.columns.length <= LIMITS.columns && names.every(name => Buffer.byteLength(name) <= LIMITS.nameBytes)
  )
}

/** Drivers look up the OIDs of a result's columns here, and no statement of PostgreSQL chooses a type's OID. */
function typeCopy(type: OwnType): Copy {
  const name = `public.${identifier(type.name)}`
  const renumbered = (column: string): string =>
    `${column} = CASE ${column} WHEN item THEN ${type.oid} WHEN list THEN ${type.oid + 1} ELSE ${column} END`
  const body = `DECLARE item oid; list oid; BEGIN
    SELECT oid, typarray INTO item, list FROM pg_type WHERE oid = ${literal(name)}::regtype;
    UPDATE pg_type SET ${['oid', 'typelem', 'typarray'].map(renumbered).join()} WHERE oid IN (item, list);
    UPDATE pg_enum SET ${renumbered('enumtypid')} WHERE enumtypid = item;
    UPDATE pg_depend SET ${['objid', 'refobjid'].map(renumbered).join()} WHERE objid IN (item, list); END`
  const create = `${createTypeSql(type, 'public')}; DO ${literal(body)}`
  return { key: create, create, drop: `DROP TYPE ${name}` }
}

function tableCopies(table: CatalogTable, declarations: Declarations): Copy[] {
  const name = `public.${identifier(table.name)}`
  const columns = table.columns.map(({ source, ...column }) => ({
    ...column,
    quoted: identifier(column.name),
    declared: source && declarations.typeSql(source, 'public'),
    own: source && declarations.ownTypeOf(source),
  }))
  const ownTypes = JSON.stringify(columns.flatMap(({ own }) => own ?? []))
  if (table.type === 'view' || columns.some(each => isSystemColumn(each.name))) {
    // The copy of a view has its columns, but not its query.
    const items = columns.map(({ quoted, type, declared }) => `NULL::${declared ?? type} AS ${quoted}`)
    const create = `CREATE VIEW ${name} AS SELECT ${items.join()}`
    return [{ key: create + ownTypes, create, drop: `DROP VIEW ${name}` }]
  }
  const items = columns.map(
    ({ quoted, type, isRequired }) => `${quoted} ${type}${isRequired ? ' NOT NULL' : ''}`,
  )
  const create = `CREATE TABLE ${name} (${items.join()})`
  const plain = { key: create, create, drop: `DROP TABLE ${name}` }

  // Only PostgreSQL's dialect has the source's types and key. They alter the table, so that it has one OID in both dialects.
  const changes: string[] = []
  const undoings: string[] = []
  const key = declarations.primaryKey(table)
  if (key !== undefined) {
    changes.push(`ADD ${constraintSql(key)}`)
    undoings.push(`DROP CONSTRAINT ${identifier(key.name)}`)
  }
  for (const { quoted, type, declared, isRequired, ...column } of columns) {
    if (key?.columns.includes(column.name) && !isRequired) undoings.push(`ALTER ${quoted} DROP NOT NULL`)
    if (declared === undefined) continue
    changes.push(`ALTER ${quoted} TYPE ${declared} USING NULL`)
    undoings.push(`ALTER ${quoted} TYPE ${type} USING NULL`)
  }
  if (changes.length === 0) return [plain]
  // `table_constraints` hides the key from a role that may only select.
  const alter = `ALTER TABLE ${name} ${changes.join()}; GRANT REFERENCES ON ${name} TO PUBLIC`
  const drop = `ALTER TABLE ${name} ${undoings.join()}; REVOKE REFERENCES ON ${name} FROM PUBLIC`
  return [plain, { key: create + alter + ownTypes, create: alter, drop }]
}
