import { ShoalError } from '../../../base/errors.ts'
import { orUndefined } from '../../../base/fallbacks.ts'
import { syntaxAtEnd } from './cursor-syntax.ts'
import { inferAt } from './inference.ts'
import type { Inferred } from './inferred.ts'
import { reference, type Entry } from './reference.ts'

/** The expressions that the manual uses, whose variables need not exist in the session. */
const USUAL_NAMES: readonly (readonly [expression: RegExp, type: string])[] = [
  [/^df$/, 'DataFrame'],
  [/^rdd$/, 'RDD'],
  [/^e\.\w+$/, 'Expr'],
  [/^mesh$/, 'Mesh'],
  [/^mesh\.read$/, 'FrameReader'],
  [/^mesh\.fs$/, 'FileSystem'],
]

/**
 * The reference's text on a function, class, type or member: `count`, `df.sample`, `RDD.map`. It runs nothing.
 * @throws CONFIG_INVALID if there is none
 */
export function helpOn(given: string): string {
  const subject = given.trim().replace(/\(\)?$/, '')
  const entry = entryOf(subject)
  if (entry !== undefined) return plainText(entry)
  const name = subject.slice(subject.lastIndexOf('.') + 1)
  const members = [...reference().values()].flatMap(each => each.members.get(name) ?? [])
  const namesakes = [...new Set(members)]
  if (namesakes.length === 1 && name === subject) return plainText(namesakes[0]!)
  const advice = namesakes.length === 0 ? ['df.sample', 'count'] : namesakes.map(({ title }) => title)
  const reason = `the reference has no entry for ${subject}: try .help ${advice.join(', .help ')}`
  throw new ShoalError('CONFIG_INVALID', { option: '.help', reason }, reason)
}

function entryOf(subject: string): Entry | undefined {
  const [, owner, name = ''] = /^([^]+)\.([\w$]+)$/.exec(subject) ?? []
  if (owner === undefined) return entryOfType(subject)
  return inferred(owner)?.members?.get(name) ?? entryOfType(owner)?.members.get(name)
}

function entryOfType(expression: string): Entry | undefined {
  const usual = USUAL_NAMES.find(([pattern]) => pattern.test(expression))?.[1]
  return reference().get(inferred(expression)?.type ?? usual ?? expression)
}

function inferred(expression: string): Inferred | undefined {
  const syntax = syntaxAtEnd(`${expression}.`)
  // A notebook's `mesh` throws while there is none.
  return syntax && orUndefined(() => inferAt(syntax))
}

/** Code is indented, and links lose their targets. */
function plainText({ title, markdown }: Entry): string {
  const parts = markdown.split(/^```\w*(?:\n|$)/m).map((part, at) =>
    at % 2 === 1
      ? part.replaceAll(/^(?=.)/gm, '    ')
      : part
          .replaceAll(/^\*\*Types:\*\*.*\n*/gm, '')
          .replaceAll(/\[([^\]]*)\]\([^)\s]*\)/g, '$1')
          .replaceAll(/\*\*([^*\n]+:)\*\*/g, '$1'),
  )
  return `${title}\n\n${parts.join('').trimEnd()}`
}
