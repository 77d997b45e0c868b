import { inspect } from 'node:util'
import { counted } from '../../../base/units.ts'
import type { RowCondition } from '../../../closure/index.ts'
import { rowSelection, selectedPaths, type FieldSelection } from '../../../rows/selection.ts'
import type { PlanNode } from '../plan.ts'
import { cut } from '../traces/query-trace.ts'
import { decodeCondition } from './planned-condition.ts'

const FIELDS_MAX = 8
const NOTE_CHARS = 200

/** What the optimizer did to a node, for `explain` and job events: `reads only day, amount; skips 29 files`. */
export function describePruning({ op, pruning = {} }: PlanNode): string {
  const { wholeFor, mayBePure, skippedFiles, condition } = pruning
  const selection = rowSelection(pruning)
  const notes: string[] = []
  if (selection !== undefined) notes.push(`${op === 'shuffle' ? 'carries' : 'reads'} ${fieldList(selection)}`)
  if (wholeFor !== undefined) notes.push(`reads all fields for ${wholeFor}`)
  if (mayBePure !== undefined)
    notes.push(
      `carries all fields: if ${mayBePure} has no side effects or random values, wrap its function in pure()`,
    )
  if (skippedFiles !== undefined) notes.push(`skips ${counted(skippedFiles, 'file')}`)
  try {
    if (condition)
      notes.push(`skips row groups that cannot match ${conditionText(decodeCondition(condition))}`)
  } catch {
    // The leader describes a job that it has already accepted. The tasks report a malformed condition.
  }
  return notes.map(note => cut(note, NOTE_CHARS)).join('; ')
}

function fieldList(selection: FieldSelection): string {
  const fields = selectedPaths(selection).map(path => path.map(fieldText).join('.'))
  const more = fields.length > FIELDS_MAX ? ` and ${fields.length - FIELDS_MAX} more` : ''
  return fields.length === 0 ? 'no fields' : `only ${fields.slice(0, FIELDS_MAX).join(', ')}${more}`
}

function conditionText(condition: RowCondition, isNested = false): string {
  if ('parts' in condition) {
    const { op, parts } = condition
    const text = parts.map(part => conditionText(part, true)).join(op === 'and' ? ' && ' : ' || ')
    return isNested && parts.length > 1 ? `(${text})` : text || String(op === 'and')
  }
  const field = fieldText(condition.field)
  if (!('value' in condition)) return condition.op === 'truthy' ? field : `!${field}`
  const value = inspect(condition.value, { breakLength: Infinity })
  if (condition.op === 'startsWith') return `${field}.startsWith(${value})`
  return `${field}${condition.getsTime ? '.getTime()' : ''} ${condition.op} ${value}`
}

function fieldText(name: string): string {
  return /^\p{ID_Continue}+$/u.test(name) ? name : inspect(name, { breakLength: Infinity })
}
