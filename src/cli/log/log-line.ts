import { parseJson } from '../../base/fallbacks.ts'
import { errorColors } from '../terminal/terminal.ts'

/** Fields that are not listed as `name=value`. */
const STANDARD_FIELDS = new Set(['level', 'time', 'msg', 'peer', 'part', 'pid', 'hostname'])
const WARN = 40
const ERROR = 50
const VALUE_CHARS_MAX = 200

/** The fields of a line of pino's log; none for other text, such as a stack. */
export function fieldsOf(line: string): Record<string, unknown> {
  const value = parseJson(line)
  return typeof value === 'object' && value !== null ? { ...value } : {}
}

/**
 * Pretty-prints a pino line: `17:04:05 p1 members: member dead  name=p3`. Other text is returned unchanged.
 * @param who the peer that logged it, for merged logs. The `peer` field often names a different peer.
 */
export function readableLine(line: string, who?: string, colors = errorColors): string {
  const fields = fieldsOf(line)
  const { time, msg, level, part } = fields
  if (typeof time !== 'number' || typeof msg !== 'string') return line
  const clock = new Date(time).toTimeString().slice(0, 8)
  const topic = typeof part === 'string' ? `${part}: ` : ''
  const severity =
    Number(level) >= ERROR ? colors.red('error: ') : Number(level) >= WARN ? colors.yellow('warning: ') : ''
  const rest = Object.entries(fields).flatMap(([name, value]) => {
    const text = typeof value === 'string' ? value : JSON.stringify(value)
    // Many messages already include the reason.
    return STANDARD_FIELDS.has(name) || msg.includes(text)
      ? []
      : [`${name}=${text.slice(0, VALUE_CHARS_MAX)}`]
  })
  const details = rest.length === 0 ? '' : colors.dim(`  ${rest.join(' ')}`)
  return `${colors.dim(clock)} ${who === undefined ? '' : `${who} `}${severity}${topic}${msg}${details}`
}
