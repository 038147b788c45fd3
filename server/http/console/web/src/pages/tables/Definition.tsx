import { Loaded } from "../../components/states";
import { Card } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { type Clause, clausesSql, joinClauses } from "./definitionText";

export function Definition({ oid }: { oid: string }) {
  const clauses = useRows<Clause>(clausesSql, { params: [oid], refreshMs: 10_000 });
  return (
    <Card title="Definition" note="Without sequences, privileges, policies and comments, which pg_dump adds.">
      <Loaded from={clauses}>{(rows) => <pre class="definition">{joinClauses(rows)}</pre>}</Loaded>
    </Card>
  );
}
