package syscat

import (
	"github.com/dejaq/fasti/server/protocol/hba"
	"github.com/dejaq/fasti/sql/sqlerr"
)

func hbaSources() map[string]source {
	return map[string]source{"pg_hba_file_rules": {
		columns: "rule_number file_name line_number type database user_name address netmask auth_method options error", rows: (*Reader).hbaRows, live: true,
	}}
}

// hbaRows shows the node's file as it is now, as PostgreSQL does, so that an operator can find its errors.
func (r *Reader) hbaRows(e *emitter) error {
	if r.Rules == nil {
		return nil
	}
	// pg_read_all_data may select from the view, but in PostgreSQL it cannot call the function behind it.
	if me := r.roleNamed(r.q.Session.User); !me.ok() || !me.bool("rolsuper") {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied for function pg_hba_file_rules")
	}
	rules, err := r.Rules.Read()
	if err != nil {
		return sqlerr.New(sqlerr.IOError, "could not open configuration file: %v", err)
	}
	texts := func(tokens []hba.Token) (list []string) {
		for _, t := range tokens {
			list = append(list, t.Text)
		}
		return list
	}
	file, _ := r.q.Session.Setting("hba_file")
	valid := 0
	for _, rule := range rules {
		if rule.Err != nil {
			e.add(nil, file, rule.Line, nil, nil, nil, nil, nil, nil, nil, rule.Err.Error())
			continue
		}
		var address, mask, options any
		if rule.Host != "" {
			address = rule.Host
		} else if rule.Address.IsValid() {
			address, mask = rule.Address.String(), rule.Mask.String()
		}
		if rule.ClientCert != "" {
			options = []string{"clientcert=" + rule.ClientCert}
		}
		valid++
		e.add(valid, file, rule.Line, rule.Type, texts(rule.Databases), texts(rule.Users), address, mask, rule.WrittenMethod, options, nil)
	}
	return nil
}
