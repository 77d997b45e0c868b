import { ERROR_EXPLANATIONS } from '../../../src/cli/error-explanations.ts'
import { ERROR_STATUS } from '../../../src/web/send-reply.ts'
import { blocks, code, prose } from './markdown.ts'

/** What `shoal help CODE` prints, for all codes. */
export function errorsPage(): string {
  const sections = Object.entries(ERROR_EXPLANATIONS)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, { meaning, advice, retry }]) => {
      const facts = [`* **What to do:** ${prose(advice)}`, `* **Retry:** ${prose(retry)}`]
      if (name in ERROR_STATUS) facts.push(`* **HTTP status:** ${ERROR_STATUS[name]}`)
      return blocks(`## ${code(name)}`, prose(meaning), facts.join('\n'))
    })
  return blocks(
    '# Error codes',
    'Every `ShoalError` has a `code`, a `message` and `details`. Branch on the code, never on the message: codes are ' +
      'added but never renamed. A failed command prints `error CODE: message`, and `shoal help CODE` explains it.',
    '*Retry* says whether the same request can succeed if you send it again. *HTTP status* is the usual status in the ' +
      'JSON API; codes without one get 500.',
    ...sections,
  )
}
