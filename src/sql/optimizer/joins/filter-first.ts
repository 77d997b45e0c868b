/**
 * A large table that would go to every task, but has filters.
 *
 *   SELECT … FROM events JOIN users USING (user_id) JOIN pages p USING (page_id) WHERE p.topic = 'news'
 *
 *   SELECT … FROM events JOIN users USING (user_id) JOIN filtered p USING (page_id) WHERE p.topic = 'news'
 *
 * `filtered` is the result of `SELECT page_id, topic FROM pages WHERE topic = 'news'`. That scan would run anyway. Once it has,
 * the size of what is left decides whether the join is split, and by which key it is partitioned.
 */
import { resultOf } from '../../planner/inner-queries.ts'
import type { Rewrite } from '../rewrite.ts'
import { outlookOf } from './outlook.ts'

export const filterFirst: Rewrite = {
  name: 'filter-first',
  stage: 'settled',
  async apply(query, context) {
    const { catalog, facts } = context
    const outlook = await outlookOf(facts, context)
    if (outlook === undefined) return undefined
    const { extractor, uncut, parts } = outlook
    const tables = uncut.filter(each => facts.graph.isKeyed(each) && extractor.isWorthIt(each, parts))
    const scans = await Promise.all(tables.map(each => extractor.scan(each, { keepsOrder: true })))
    const results = await Promise.all(scans.map(scan => resultOf(scan, context)))
    for (const [at, occurrence] of tables.entries()) {
      extractor.adopt(occurrence, scans[at]!)
      const name = await catalog.add(results[at]!)
      catalog.filtered.add(name)
      if (catalog.results.has(occurrence.name)) catalog.results.add(name)
      occurrence.table.table_name = name
    }
    return tables.length > 0 ? query : undefined
  },
}
