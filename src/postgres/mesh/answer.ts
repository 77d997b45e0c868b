import { ignoring, inParallel } from '../../base/index.ts'
import {
  fixVersions,
  requiredColumns,
  resolveTables,
  resultShape,
  warmUpSql,
  type MirrorColumn,
} from '../../sql/serving.ts'
import type { QueryScope } from '../../queries/query-scope.ts'
import type { Dialect } from '../config.ts'
import { errorFields } from '../errors.ts'
import {
  ANSWER,
  type CatalogTable,
  type MeshQuestion,
  type QueryHead,
  type QueryRequest,
} from '../request.ts'
import { parseScript } from '../statements/parse-script.ts'
import { declaredName } from '../values/types.ts'
import { jsonMessage } from '../wire/encoding.ts'
import { MeshQuery } from './mesh-query.ts'
import { resultRows } from './result-rows.ts'
import { TranslatedQuery } from './translated-query.ts'

const LOOKUPS_AT_ONCE = 2

/** The listener's entry in a query process. */
export async function* answer(question: MeshQuestion, scope: QueryScope): AsyncGenerator<Buffer, void> {
  let query: MeshQuery | TranslatedQuery | undefined
  try {
    if (question.kind === 'parse')
      yield jsonMessage(ANSWER.head, parseScript(question.text, question.dialect))
    else if (question.kind === 'tables')
      yield jsonMessage(ANSWER.head, await catalogTables(question.dialect, scope))
    else if (question.kind === 'warm-up') await Promise.all([scope.attach(), warmUpSql(scope.signal)])
    else {
      const { request } = question
      query =
        request.query.dialect === 'postgres'
          ? new TranslatedQuery(request, scope)
          : new MeshQuery(request, scope)
      yield* answerQuery(query, request, scope)
    }
  } catch (error) {
    // To the peer, this answer looks like any other.
    scope.forbidCaching()
    yield jsonMessage(ANSWER.error, query?.fieldsOf(error) ?? errorFields(scope.shown(error)))
  }
}

async function* answerQuery(
  query: MeshQuery | TranslatedQuery,
  request: QueryRequest,
  scope: QueryScope,
): AsyncGenerator<Buffer, void> {
  if (request.binding !== undefined) scope.note(request.query.sql)
  const versions = request.versions && new Map(request.versions)
  if (versions !== undefined) fixVersions(await scope.attach(), versions, request.snapshotMs)
  const started = await query.start()
  const head: QueryHead = { ...started.description, versions: versions && [...versions] }
  yield jsonMessage(ANSWER.head, head)
  yield* resultRows(started, request)
}

/** One that is damaged is listed without columns, and does not hide the others. */
async function catalogTables(dialect: Dialect, scope: QueryScope): Promise<CatalogTable[]> {
  const { signal } = scope
  scope.forbidCaching()
  const mesh = await scope.attach()
  const stored = await mesh.storedTables({ signal })
  const names = stored.map(({ name }) => name)
  const resolved =
    dialect === 'postgres' ? await resolveTables(mesh, names, { meshOnly: true }, signal) : undefined
  const columnsOf = async (table: string, path: string | null): Promise<CatalogTable['columns']> => {
    const columns: MirrorColumn[] =
      resolved?.columns.get(table) ??
      (await resultShape(mesh.table(table, { meshOnly: true }), '', signal)).columns
    const required = path === null ? [] : await requiredColumns(mesh, path, signal)
    return columns.map(({ name, type, source, keyPosition, isAltered }) => ({
      name,
      type: declaredName(type),
      isRequired: required.includes(name),
      source,
      keyPosition,
      isAltered,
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
  await inParallel(stored, LOOKUPS_AT_ONCE, signal, async ({ name, type, path }) => {
    tables.push({ name, type, columns: (await columnsOf(name, path).catch(ignoreDamage)) ?? [] })
  })
  return tables
}
