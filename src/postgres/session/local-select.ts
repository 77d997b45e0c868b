import { DATABASES, SERVER_VERSION, type Dialect } from '../config.ts'
import { failure } from '../errors.ts'
import { formatAt, type Binding, type Description } from '../request.ts'
import type { LocalItem } from '../statements/statement.ts'
import { binaryEncoder } from '../values/binary.ts'
import { SCALARS, type ScalarName } from '../values/types.ts'
import { utf8 } from '../wire/encoding.ts'
import { dataRow } from '../wire/server-messages.ts'
import type { SessionState } from './session-state.machine.ts'

/** Answers the queries with which drivers and pools set up and check a connection, without a process or a job. */

export interface SessionFacts {
  state: SessionState
  user: string
  dialect: Dialect
  /** What PostgreSQL's clients take for the server's process. */
  processId: number
}

const TYPES: Partial<Record<LocalItem['call'], ScalarName>> = {
  integer: 'int4',
  pg_backend_pid: 'int4',
  pg_is_in_recovery: 'bool',
}
/** The index of `is_local` among the arguments of `set_config`. All other arguments are text. */
const IS_LOCAL = 2

export function describeLocal(items: readonly LocalItem[]): Description {
  const parameters: (number | undefined)[] = []
  for (const { operands } of items)
    for (const [at, operand] of operands.entries())
      if (typeof operand !== 'string')
        parameters[operand.parameter] = SCALARS[at === IS_LOCAL ? 'bool' : 'text'].oid
  return {
    parameters: Array.from(parameters, oid => oid ?? SCALARS.text.oid),
    fields: items.map(({ name, call }) => ({ name, oid: SCALARS[TYPES[call] ?? 'text'].oid, modifier: -1 })),
  }
}

export function localRow(
  items: readonly LocalItem[],
  { values, formats }: Binding,
  facts: SessionFacts,
): Buffer {
  const parameter = (index: number): string => {
    const bytes = values[index]?.bytes
    if (bytes == null) throw failure('unknownParameter', `the parameter $${index + 1} needs a value`)
    return utf8(bytes)
  }
  const cells = items.map(({ call, operands }, at) => {
    const args = operands.map(operand =>
      typeof operand === 'string' ? operand : parameter(operand.parameter),
    )
    const text = evaluate(call, args, facts)
    const encode =
      formatAt(formats, at) === 'binary' && binaryEncoder({ name: TYPES[call] ?? 'text', isArray: false })
    return encode ? encode(text) : Buffer.from(text)
  })
  return dataRow(cells)
}

function evaluate(
  call: LocalItem['call'],
  args: readonly string[],
  { state, user, dialect, processId }: SessionFacts,
): string {
  const [first = '', value] = args
  switch (call) {
    case 'integer':
      return first
    case 'version':
      return `PostgreSQL ${SERVER_VERSION.text} (Shoal)`
    case 'current_database':
      return DATABASES[dialect]
    case 'current_schema':
      return 'public'
    case 'current_user':
    case 'session_user':
      return user
    case 'current_setting':
      return state.setting(first)
    case 'set_config': {
      // The last is true in the binary format.
      const isLocal = ['t', 'true', 'on', '1', '\u0001'].includes(args[IS_LOCAL]!.toLowerCase())
      state.apply({ kind: 'set', name: first, value, isLocal, tag: 'SET' })
      return state.setting(first)
    }
    case 'pg_backend_pid':
      return String(processId)
    case 'pg_is_in_recovery':
      return 't'
    case 'pg_advisory_unlock_all':
      return ''
  }
}
