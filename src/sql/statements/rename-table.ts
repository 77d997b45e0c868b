import { hasCode, ShoalError } from '../../base/errors.ts'
import { orUndefined } from '../../base/fallbacks.ts'
import { inBatches } from '../delta/log/table-files.ts'
import { folded } from '../duckdb/sql-text.ts'
import { withPosition } from '../parser/text/source-text.ts'
import { tokensOf } from '../parser/text/tokens.ts'
import { candidateNames, findStored, viewText } from '../sources/catalog/catalog.ts'
import type { Cursor } from './cursor.ts'
import type { Outcome, ParsedStatement, Session } from './session.ts'
import { Target } from './target.ts'

/** `RENAME TO u`, after these words. The directory moves with all versions. Running writes conflict, as with DROP. */
export function parseRenameTable(cursor: Cursor, target: Target): ParsedStatement {
  const renamed = new Target(cursor)
  cursor.end()
  const path = [target, renamed].find(({ isPath }) => isPath)
  if (path !== undefined) throw path.invalid('RENAME TO takes names; `shoal fs mv` moves a directory')
  const run = async (session: Session): Promise<Outcome> => {
    const { version } = await target.snapshot(session)
    renamed.checkNotRegistered(session)
    const advice = await viewAdvice(session, target)
    // Names ignore case. `overwrite` replaces only an empty directory, such as DROP VIEW leaves.
    if (renamed.path !== target.path)
      await session.files.store
        .rename(target.path, renamed.path, { signal: session.signal, overwrite: true })
        .catch((error: unknown) => {
          if (!hasCode(error, 'DIRECTORY_NOT_EMPTY')) throw error
          const reason = `${renamed.path} holds a table, a view or other files: drop ${renamed.name} first, or choose another name`
          throw withPosition(
            new ShoalError('ALREADY_EXISTS', { path: renamed.path }, reason),
            renamed.position,
          )
        })
    return {
      ...renamed.fields,
      version,
      message: `renamed the table ${target.name} to ${renamed.name}${advice}`,
    }
  }
  return { command: 'ALTER TABLE', unrepeatable: 'RENAME TO', run }
}

/** The end of a message that lists the views whose text names a table and, if given, one of these columns. */
export async function viewAdvice(
  { files, signal }: Session,
  table: Target,
  columns?: readonly string[],
): Promise<string> {
  const found = await inBatches(await candidateNames(files, { signal }), async name => {
    const { view } = await findStored(files, name, { signal })
    const tokens = view && orUndefined(() => tokensOf(viewText(name, view).sql))
    const isNamed = (word: string): boolean =>
      tokens?.some(({ value }) => folded(value) === folded(word)) === true
    return [table.name, table.path].some(isNamed) && columns?.some(isNamed) !== false ? [name] : []
  })
  const views = found.flat()
  return views.length === 0
    ? ''
    : `; views keep their text, so update ${views.join(', ')} with CREATE OR REPLACE VIEW`
}
