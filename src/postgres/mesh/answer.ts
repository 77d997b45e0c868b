import { ignoring, inParallel } from '../../base/index.ts'
import { requiredColumns, resultShape } from '../../sql/serving.ts'
import type { QueryScope } from '../../queries/query-scope.ts'
import { errorFields } from '../errors.ts'
import { ANSWER, type CatalogTable, type MeshQuestion } from '../request.ts'
import { parseScript } from '../statements/parse-script.ts'
import { declaredName } from '../values/types.ts'
import { jsonMessage } from '../wire/encoding.ts'
import { MeshQuery } from './mesh-query.ts'

const LOOKUPS_AT_ONCE = 2

/** The listener's entry in a query process. */
export async function* answer(question: MeshQuestion, scope: QueryScope): AsyncGenerator<Buffer, void> {
  let query: MeshQuery | undefined
  try {
    if (question.kind === 'parse') yield jsonMessage(ANSWER.head, parseScript(question.text))
    else if (question.kind === 'tables') yield jsonMessage(ANSWER.head, await catalogTables(scope))
    else {
      query = new MeshQuery(question.request, scope)
      yield* query.answer()
    }
  } catch (error) {
    // To the peer, this answer looks like any other.
    scope.forbidCaching()
    yield jsonMessage(ANSWER.error, query?.fieldsOf(error) ?? errorFields(scope.shown(error)))
  }
}

/** One that is damaged is listed without columns, and does not hide the others. */
async function catalogTables(scope: QueryScope): Promise<CatalogTable[]> {
  const { signal } = scope
  scope.forbidCaching()
  const mesh = await scope.attach()
  const columnsOf = async (table: string, path: string | null): Promise<CatalogTable['columns']> => {
    const { columns } = await resultShape(mesh.table(table, { meshOnly: true }), '', signal)
    const required = path === null ? [] : await requiredColumns(mesh, path, signal)
    return columns.map(({ name, type }) => ({
      name,
      type: declaredName(type),
      isRequired: required.includes(name),
    }))
  }
  const ignoreDamage = ignoring(
    'SQL_INVALID',
    'SQL_REFUSED',
    'SQL_FAILED',
    'BAD_CONTENT',
    'NOT_FOUND',
    'ACCESS_DENIED',
  )
  const tables: CatalogTable[] = []
  await inParallel(
    await mesh.storedTables({ signal }),
    LOOKUPS_AT_ONCE,
    signal,
    async ({ name, type, path }) => {
      tables.push({ name, type, columns: (await columnsOf(name, path).catch(ignoreDamage)) ?? [] })
    },
  )
  return tables
}
