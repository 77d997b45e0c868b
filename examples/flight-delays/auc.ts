import type { DataFrame, Mesh } from 'shoal'

/**
 * The area under the ROC curve: the chance that a late flight has a higher score than a punctual one, with ties as half.
 * The scores are rounded, so that the window sorts a few thousand groups instead of all rows.
 */
export async function auc(mesh: Mesh, scored: DataFrame<{ late: number; score: number }>): Promise<number> {
  const { area } = await mesh
    .sql<{ area: number }>(
      `with counts as (
         select round(score, 4) as score, sum(late) as late, sum(1 - late) as punctual from scored group by 1)
       select sum(late * (reached - punctual / 2)) / (sum(late) * sum(punctual)) as area
       from (select *, sum(punctual) over (order by score) as reached from counts)`,
      { tables: { scored } },
    )
    .first()
  return area
}
