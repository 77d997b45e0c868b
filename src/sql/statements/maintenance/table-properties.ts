import { isDeepStrictEqual } from 'node:util'
import type { Metadata } from '../../delta/log/actions.ts'
import {
  canonicalKey,
  canonicalSetting,
  keyFault,
  MIRROR_ORIGIN,
  valueFault,
  VECTORS_CHOSEN,
  withProperties,
} from '../../delta/log/properties.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { Transaction } from '../../delta/write/transaction.ts'
import { checkProperties, checkWritable } from '../../delta/write/writer-features.ts'
import { isSign } from '../../parser/text/tokens.ts'
import type { Cursor } from '../cursor.ts'
import { generated, itemsOf } from '../script.ts'
import type { Outcome, ParsedStatement, Session } from '../session.ts'
import { Target } from '../target.ts'

/** The columns are named as in Spark. */
const PROPERTIES = `
  FROM (SELECT unnest(from_json($properties, '[{"key": "VARCHAR", "value": "VARCHAR"}]'), max_depth := 2))
  ORDER BY "key"`

/** `SET TBLPROPERTIES (key = value, …)` or `UNSET TBLPROPERTIES [IF EXISTS] (key, …)`, after `ALTER TABLE t`. */
export function parseAlterProperties(cursor: Cursor, target: Target): ParsedStatement {
  if (cursor.accept('unset', 'tblproperties')) return parseUnset(cursor, target)
  cursor.expect('set', 'tblproperties')
  const properties = parseProperties(cursor)
  cursor.end()
  return {
    command: 'ALTER TABLE',
    run: async session => {
      const snapshot = await target.snapshot(session)
      checkProperties(snapshot, properties)
      return await commitProperties(session, target, snapshot, {
        operation: 'SET TBLPROPERTIES',
        parameters: { properties: JSON.stringify(properties) },
        configuration: withProperties(snapshot.metadata.configuration, properties),
      })
    },
  }
}

function parseUnset(cursor: Cursor, target: Target): ParsedStatement {
  const mayLack = cursor.accept('if', 'exists')
  const keys = parseList(cursor, parseSupportedKey)
  cursor.end()
  return {
    command: 'ALTER TABLE',
    unrepeatable: mayLack ? undefined : 'UNSET TBLPROPERTIES without IF EXISTS',
    run: async session => {
      const snapshot = await target.snapshot(session)
      const { configuration } = snapshot.metadata
      const missing = keys.find(key => !Object.hasOwn(configuration, key))
      if (missing !== undefined && !mayLack)
        throw target.invalid(
          `${target.name} has no property ${missing}: UNSET TBLPROPERTIES IF EXISTS ignores that`,
        )
      return await commitProperties(session, target, snapshot, {
        operation: 'UNSET TBLPROPERTIES',
        parameters: { properties: JSON.stringify(keys), ifExists: String(mayLack) },
        configuration: withProperties(configuration, Object.fromEntries(keys.map(key => [key, undefined]))),
      })
    },
  }
}

interface PropertyChange extends Pick<Metadata, 'configuration'> {
  operation: string
  parameters: Record<string, string>
}

/** Adds no version if nothing changes, so a program can set its properties each time it starts. */
async function commitProperties(
  session: Session,
  { name, fields }: Target,
  snapshot: Snapshot,
  { configuration, ...change }: PropertyChange,
): Promise<Outcome> {
  checkWritable(snapshot, false)
  if (isDeepStrictEqual(configuration, snapshot.metadata.configuration)) {
    const { version } = snapshot
    return { ...fields, version, message: `the properties of ${name} are unchanged (version ${version})` }
  }
  using transaction = new Transaction(session, snapshot.path, snapshot)
  const metadata = { ...snapshot.metadata, configuration }
  const version = (await transaction.commit({ ...change, metadata, dataChange: false }))!
  return { ...fields, version, message: `changed the properties of ${name} (version ${version})` }
}

/** `SHOW TBLPROPERTIES t [(key)]`, after its first two words. */
export function parseShowProperties(cursor: Cursor): ParsedStatement {
  const target = new Target(cursor, 'read')
  const keys = cursor.next === undefined ? undefined : parseList(cursor, parseKey)
  cursor.end()
  return {
    command: 'SELECT',
    run: async session => {
      const { metadata } = await target.snapshot(session)
      const all = Object.entries(metadata.configuration).map(([key, value]) => ({ key, value }))
      const properties = JSON.stringify(
        all.filter(({ key }) => keys?.includes(key) ?? ![VECTORS_CHOSEN, MIRROR_ORIGIN].includes(key)),
      )
      return { message: '', rows: generated(PROPERTIES, target.position), values: { properties } }
    },
  }
}

/** `(key [=] value, …)` */
export function parseProperties(cursor: Cursor): Record<string, string> {
  const { script, position } = cursor
  const entries = parseList(cursor, parseProperty)
  const keys = entries.map(([key]) => key)
  const twice = keys.find((key, index) => keys.indexOf(key) !== index)
  if (twice !== undefined) throw script.invalid(position, `the property ${twice} is named twice`)
  return Object.fromEntries(entries)
}

function parseProperty(cursor: Cursor): [key: string, value: string] {
  const key = parseSupportedKey(cursor)
  if (isSign(cursor.next, '=')) cursor.skip()
  const { script, position, next } = cursor
  const isOneValue = next !== undefined && cursor.rest.length === 1 && !cursor.peek('null')
  const value = isOneValue ? script.settingOf(next) : undefined
  if (value === undefined) throw cursor.expected(`the value of ${key} in single quotes`)
  cursor.skip()
  const fault = valueFault(key, value)
  if (fault !== undefined) throw script.invalid(position, fault)
  return [key, canonicalSetting(key, value)]
}

function parseSupportedKey(cursor: Cursor): string {
  const { script, position } = cursor
  const key = parseKey(cursor)
  const fault = keyFault(key)
  if (fault !== undefined) throw script.refused(position, fault)
  return key
}

/** A string, or names with dots between them. */
function parseKey(cursor: Cursor): string {
  const parts = [cursor.name('the key of a property')]
  while (isSign(cursor.next, '.')) {
    cursor.skip()
    parts.push(cursor.name('the rest of the key'))
  }
  return canonicalKey(parts.join('.'))
}

function parseList<Item>(cursor: Cursor, parseItem: (item: Cursor) => Item): Item[] {
  const list = cursor.parenthesized() ?? []
  if (list.length === 0) throw cursor.expected('properties in parentheses')
  return itemsOf(list).map(tokens => {
    const part = cursor.over(tokens)
    const item = parseItem(part)
    if (part.next !== undefined) throw part.expected('a comma or a closing parenthesis')
    return item
  })
}
