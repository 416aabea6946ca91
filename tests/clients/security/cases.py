"""What the two clients in Python have in common."""

import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

SESSION_SECONDS = 3.3


@dataclass
class Login:
    mechanism: str
    user: str
    is_wrong: bool

    @property
    def has_certificate(self) -> bool:
        return self.mechanism == "certificate"

    @property
    def servers(self) -> str:
        return os.environ["MTLS" if self.has_certificate else "SASL"]

    def file(self, name: str) -> str:
        return str(Path(os.environ["MTLS_FILES" if self.has_certificate else "SASL_FILES"]) / name)

    @property
    def password(self) -> str:
        return "wrong" if self.is_wrong else Path(self.file(f"{self.user}.password")).read_text()


def run(actions: dict[str, Callable[..., str]], describe: Callable[[Exception], str]) -> None:
    for line in (Path(__file__).parent / "cases.tsv").read_text().splitlines():
        title, mechanism, user, action, *arguments = line.split("\t")
        login = Login(mechanism, user.removesuffix(":wrong"), user.endswith(":wrong"))
        try:
            outcome = actions[action](login, *arguments)
        except Exception as error:
            outcome = describe(error)
        print(f"{title}: {re.sub(r'(127.0.0.1|localhost):[0-9]+', 'BROKER', outcome)}", flush=True)
