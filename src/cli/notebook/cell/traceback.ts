import { inspect } from 'node:util'
import picocolors from 'picocolors'
import { hasCode, ShoalError } from '../../../base/errors.ts'
import { truncate } from '../../../base/printable.ts'

/** An error in Jupyter's message format. */
export interface Failure {
  ename: string
  evalue: string
  traceback: string[]
}

type CodeOf = (count: number) => string | undefined

const FRAMES_MAX = 6
const MESSAGE_CHARS_MAX = 10_000
const LINE_CHARS_MAX = 200
const OWN_SOURCES = new URL('../../../', import.meta.url).href
/** All frontends draw the colours of errors. */
const { red, dim } = picocolors.createColors(true)

/** A cell's file name in stack traces and plans. */
export function cellName(count: number): string {
  return `In[${count}]`
}

/** Builds a traceback: name and message, the failed task if any, then the cell lines on the stack with their source. */
export function failureOf(error: unknown, codeOf: CodeOf): Failure {
  const { ename, evalue } = headOf(error)
  const traceback = [`${red(ename)}: ${evalue}`]
  if (hasCode(error, 'TASK_FAILED')) {
    const { peer, peerName = peer, stage, partition } = error.details
    traceback.push(dim(`  on peer ${peerName}, stage ${stage}, partition ${partition}`))
  }
  if (error instanceof Error) traceback.push(...userFrames(error, codeOf))
  // A ShoalError's message already includes its cause.
  if (error instanceof Error && !(error instanceof ShoalError) && error.cause !== undefined)
    traceback.push(`caused by: ${headOf(error.cause).evalue}`)
  const missing = /^Cannot find package '([\w@/.-]+)'/.exec(evalue)?.[1]
  if (missing !== undefined)
    traceback.push(`Run \`!npm install ${missing}\` in a cell, then restart the kernel.`)
  return { ename, evalue, traceback }
}

/** Code may throw anything, and may give an error any name and message. */
function headOf(error: unknown): Omit<Failure, 'traceback'> {
  const text = (value: unknown): string =>
    truncate(typeof value === 'string' ? value : inspect(value, { customInspect: false }), MESSAGE_CHARS_MAX)
  if (!(error instanceof Error)) return { ename: 'Error', evalue: text(error) }
  return { ename: text(error instanceof ShoalError ? error.code : error.name), evalue: text(error.message) }
}

/** The frames in cells, and in the user's own modules. */
function userFrames({ stack }: Error, codeOf: CodeOf): string[] {
  const frames = new Set<string>()
  for (const [, file = '', count, line] of String(stack).matchAll(
    /^ +at .*?(In\[(\d+)\]|file:\S+?):(\d+)/gm,
  )) {
    const text = codeOf(Number(count))?.split('\n')[Number(line) - 1]?.trim() ?? ''
    if (text !== '') frames.add(`  ${file}, line ${line}:  ${truncate(text, LINE_CHARS_MAX)}`)
    else if (count === undefined && !file.startsWith(OWN_SOURCES) && !file.includes('/node_modules/'))
      frames.add(`  ${file}, line ${line}`)
  }
  return [...frames].slice(0, FRAMES_MAX)
}
