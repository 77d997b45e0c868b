import { query, sameInDuckDb, template, type Remedies } from './remedies.ts'

const SKETCHES = [
  'hll_sketch_agg hll_union_agg hll_sketch_estimate hll_union theta_sketch_agg theta_union_agg theta_union theta_sketch_estimate',
  ...[
    'tuple_sketch_agg',
    'tuple_union_agg',
    'tuple_sketch_estimate',
    'tuple_sketch_summary',
    'tuple_sketch_theta',
    'tuple_union',
    'tuple_union_theta',
  ].flatMap(ofBothTypes),
]
const SKETCH_INTERSECTIONS = [
  'tuple_intersection_agg',
  'tuple_intersection',
  'tuple_intersection_theta',
].flatMap(ofBothTypes)
const SKETCH_DIFFERENCES = ['tuple_difference', 'tuple_difference_theta'].flatMap(ofBothTypes)
const QUANTILE_SKETCHES = [
  'sketch_agg',
  'merge_agg',
  'sketch_get_n',
  'sketch_get_quantile',
  'sketch_get_rank',
  'sketch_merge',
  'sketch_to_string',
].flatMap(name => ['bigint', 'double', 'float'].map(type => `kll_${name}_${type}`))

function ofBothTypes(name: string): string[] {
  return [`${name}_double`, `${name}_integer`]
}

const AGGREGATES: Remedies = {
  'any_value first_value': 'e.n.first()',
  last_value: 'e.n.last()',
  'collect_list array_agg': 'e.n.collectList()',
  collect_set: 'e.n.collectSet()',
  collect_union: 'e.list.collectList().flatten().distinct()',
  'listagg string_agg': "e.name.collectList().join(', ')",
  'listagg_distinct string_agg_distinct': "e.name.collectSet().join(', ')",
  'count_distinct bitmap_construct_agg bitmap_or_agg bitmap_and_agg bitmap_count bitmap_bit_position bitmap_bucket_number':
    'e.n.countDistinct()',
  [`approx_count_distinct ${SKETCHES.join(' ')}`]: 'e.n.approxCountDistinct()',
  count_if: 'e.n.gt(1).countIf()',
  'bool_and every': 'e.n.gt(1).min()',
  'bool_or some': 'e.n.gt(1).max()',
  max_by: 'e.name.maxBy(e.n)',
  min_by: 'e.name.minBy(e.n)',
  percentile: 'e.n.quantile(0.9)',
  [`approx_percentile percentile_approx ${QUANTILE_SKETCHES.join(' ')}`]: 'e.n.approxPercentile(0.9)',
  'std stddev_samp': 'e.n.stddev()',
  stddev_pop: 'e.n.stddevPop()',
  var_samp: 'e.n.variance()',
  var_pop: 'e.n.varPop()',
  covar_samp: 'e.n.covarSamp(e.x)',
  covar_pop: 'e.n.covarPop(e.x)',
  try_avg: 'e.n.avg()',
  try_sum: 'e.n.sum()',
  sum_distinct: template('DOUBLE', 'sum(DISTINCT @n)'),
  schema_of_variant_agg: template('VARCHAR', 'json_group_structure(@json::JSON)'),
  ...sameInDuckDb('product', 'DOUBLE', '@n'),
  ...sameInDuckDb('bit_and bit_or bit_xor', 'BIGINT', '@n'),
  ...sameInDuckDb(
    'regr_avgx regr_avgy regr_count regr_intercept regr_r2 regr_slope regr_sxx regr_sxy regr_syy',
    'DOUBLE',
    '@n, @x',
  ),
}

const byPosition = (aggregate: string): string =>
  query(
    `select i, ${aggregate}(item) as total from df, unnest(df.list) with ordinality as t(item, i) group by i`,
  )

/** For the functions of `pyspark.sql.functions` that read several rows, or give several. */
export const AGGREGATE_REMEDIES: Remedies = {
  ...Object.fromEntries(
    Object.entries(AGGREGATES).map(([names, code]) => [names, `df.agg(e => ({ value: ${code} }))`]),
  ),
  count_min_sketch: "df.groupBy('name').count()",
  histogram_numeric: "df.select(e => ({ bin: e.x.div(10).floor().mul(10) })).groupBy('bin').count()",
  [`theta_intersection_agg theta_intersection ${SKETCH_INTERSECTIONS.join(' ')}`]:
    "await df.select('n').intersect(other.select('n')).count()",
  [`theta_difference ${SKETCH_DIFFERENCES.join(' ')}`]:
    "await df.select('n').except(other.select('n')).count()",
  'grouping grouping_id': query(
    'select name, grouping(name) as level, count(*) as rows from df group by rollup (name)',
  ),
  vector_sum: byPosition('sum'),
  vector_avg: byPosition('avg'),

  'row_number monotonically_increasing_id': 'rowNumber().over({ orderBy: e.n })',
  rank: 'rank().over({ orderBy: e.n })',
  dense_rank: 'denseRank().over({ orderBy: e.n })',
  percent_rank: 'percentRank().over({ orderBy: e.n })',
  cume_dist: 'cumeDist().over({ orderBy: e.n })',
  ntile: 'ntile(4).over({ orderBy: e.n })',
  nth_value: `${template('VARCHAR', 'nth_value(@name, 2)')}.over({ orderBy: e.n })`,
  counter_diff: 'e.n.sub(e.n.lag().over({ orderBy: e.time }))',
  session_window:
    'df.withColumns(e => ({ gap: e.time.unixTimestamp().sub(e.time.unixTimestamp().lag().over({ orderBy: e.time })) }))' +
    '.withColumns(e => ({ session: e.gap.ge(1800).countIf().over({ orderBy: e.time }) }))',

  'explode udtf arrow_udtf': "df.explode('list')",
  explode_outer: "df.explode('list', { outer: true })",
  posexplode: query('select name, generate_subscripts(list, 1) - 1 as pos, unnest(list) as col from df'),
  posexplode_outer: query(
    'select name, i - 1 as pos, col from df left join unnest(df.list) with ordinality as t(col, i) on true',
  ),
  inline: "df.explode('places').select(e => ({ city: e.places.field('city') }))",
  inline_outer: "df.explode('places', { outer: true }).select(e => ({ city: e.places.field('city') }))",
  stack: "df.unpivot(['name'], ['n', 'x'], 'variable', 'value')",
}
