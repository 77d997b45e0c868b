import { inspect } from 'node:util'
import { badContent } from '../../base/content/bad-content.ts'
import { hasCode, ShoalError, toWire, type WireError } from '../../base/errors.ts'
import { encodeThrown } from '../../base/values/thrown-value.ts'
import { withoutHelperNames } from '../../closure/index.ts'
import { GENERATED_FILE } from '../../rows/codec/generated-function.ts'
import { badValue } from '../../rows/values/bad-value.ts'
import { DROP_ADVICE } from '../io/formats/bad-record-options.ts'
import { JsonLineError } from '../io/formats/json-line.ts'
import { failedElement, abbreviate } from '../task/failed-element.ts'
import { isExhausted } from './calls/retries.ts'
import { errorHint } from './error-hints.ts'
import type { LineLocation } from '../task/blocks/line-location.ts'
import { parentIds } from '../plan/graph/plan-graph.ts'
import type { Plan } from '../plan/plan.ts'
import type { TaskInput, TaskOutcome } from '../plan/task.ts'

/** `src` of a checkout, `dist` of the package. */
const OWN_SOURCES = new URL('../../', import.meta.url).href
/** Stack frames of Shoal and of Node, which are hidden from the user. */
const OWN_FRAMES = [GENERATED_FILE, OWN_SOURCES, '(node:', 'at node:', '(<anonymous>)']
/** An error with this first frame is caused by the user's values, not by the engine. */
const BAD_VALUE_FRAME = `at ${badValue.name} (`
/** The maximum length of a reported chain of causes. */
const CAUSES_MAX = 4
/** The encoded error must stay below the length at which executors truncate the strings of a report. */
const THROWN_CHARS_MAX = 8_000
const PRUNED_NOTE = '; unread fields were left out, and { optimize: false } shows whole rows'

/**
 * Classifies what an attempt threw: a fetch failure, an engine error with its code, or a user error.
 * @param place The input line that was being processed.
 */
export function failedOutcome(
  thrown: unknown,
  input: TaskInput,
  plan?: Plan,
  place?: LineLocation,
): TaskOutcome {
  if (hasCode(thrown, 'FETCH_FAILED')) {
    const { shuffle, map, peer } = thrown.details
    const locations = input.shuffles.find(each => each.shuffle === shuffle)
    if (locations !== undefined) {
      return { type: 'failed', error: toWire(thrown), fetch: { node: locations.node, map, peer } }
    }
  }
  if (thrown instanceof JsonLineError && place !== undefined)
    return {
      type: 'failed',
      error: toWire(
        badContent(place.path, `${place.line} is not valid JSON: ${thrown.message}; ${DROP_ADVICE}`),
      ),
    }
  return {
    type: 'failed',
    error: thrown instanceof ShoalError ? toWire(thrown) : userError(thrown, input, plan, place),
  }
}

/** The executor fills in its own name. */
export function userError(thrown: unknown, input: TaskInput, plan?: Plan, line?: LineLocation): WireError {
  const { stage, partition, attempt } = input.id
  const failed = failedElement(thrown)
  const message = withoutHelperNames(headline(thrown)) + errorHint(thrown, failed?.element)
  const stack = withoutHelperNames(userStack(thrown))
  const place = stack
    .split('\n')
    .find(line => isFrame(line) && !isOwn(line))
    ?.trim()
  const of =
    line !== undefined
      ? `, ${line.line} of ${line.path}`
      : failed === undefined
        ? ''
        : `, element ${abbreviate(failed.element)}${isPruned(plan, input) ? PRUNED_NOTE : ''}`
  const error = toWire(
    new ShoalError(
      'TASK_FAILED',
      { message, peer: '', stage, partition, attempt, ...(stack !== '' && { stack }), ...line },
      `${message}${place === undefined ? '' : `, ${place}`} (stage ${stage}, partition ${partition}${of})`,
    ),
  )
  error.details['thrown'] = encodeThrown(thrown, THROWN_CHARS_MAX, withoutOwnFrames)
  if (isExhausted(thrown)) error.details['retriesExhausted'] = true
  return error
}

/** Whether rows lose fields on their way to the task. */
function isPruned(plan: Plan | undefined, { root }: TaskInput): boolean {
  const upstream = new Set([plan?.nodes[root]])
  for (const node of upstream) for (const id of node ? parentIds(node) : []) upstream.add(plan?.nodes[id])
  return upstream.values().some(node => node?.pruning?.fields !== undefined)
}

function headline(thrown: unknown): string {
  return thrown instanceof Error ? `${thrown.name}: ${thrown.message}` : `thrown value ${inspect(thrown)}`
}

/** Joins the stacks of an error and its causes. */
function userStack(thrown: unknown): string {
  const stacks: string[] = []
  for (let error = thrown, i = 0; error instanceof Error && i < CAUSES_MAX; error = error.cause, i++)
    stacks.push(withoutOwnFrames(error.stack ?? headline(error)))
  return stacks.join('\ncaused by: ')
}

/** Leaves out the frames of the engine where others remain. */
function withoutOwnFrames(stack: string): string {
  const lines = stack.split('\n')
  const userLines = lines.filter(line => !isOwn(line))
  const isOfUser = userLines.some(isFrame) || lines.find(isFrame)?.includes(BAD_VALUE_FRAME) !== false
  return isOfUser ? userLines.join('\n') : stack
}

function isOwn(line: string): boolean {
  return OWN_FRAMES.some(own => line.includes(own))
}

function isFrame(line: string): boolean {
  return /^\s+at /.test(line)
}
