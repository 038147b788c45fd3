import { RunningStatements } from "./RunningStatements";
import { SlowestStatements } from "./SlowestStatements";

export function StatementsPage() {
  return (
    <div class="page">
      <h1>Statements</h1>
      <RunningStatements />
      <SlowestStatements />
    </div>
  );
}
